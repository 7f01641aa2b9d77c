/* Tests of the listener. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "peers.h"

/* One line for each event. */
typedef struct journal {
    char text[1000];
    size_t size;
    sem_t connected;
} journal;

static void record(void *context, const ticketing_event *event) {
    journal *journal = context;
    char *line = journal->text + journal->size;
    size_t room = sizeof journal->text - journal->size;
    int size;
    if (event->key_count > 0) {
        assert_in_range(event->microseconds, 0, 10000000);
        size = snprintf(line, room, "%s %.*s: %s\n", ticketing_event_name(event->kind), (int)event->keys[0].size,
                        (const char *)event->keys[0].bytes, ticketing_status_name(event->status));
    } else {
        assert_int_equal(strncmp(event->address, "127.0.0.1:", 10), 0);
        size = snprintf(line, room, "%s%s%s\n", ticketing_event_name(event->kind), event->reason == NULL ? "" : ": ",
                        event->reason == NULL ? "" : event->reason);
    }
    journal->size += (size_t)size;
    if (event->kind == TICKETING_EVENT_CONNECTED) {
        sem_post(&journal->connected);
    }
}

static void the_listener_gets_all_events(void **state) {
    (void)state;
    journal journal = {.size = 0};
    sem_init(&journal.connected, 0, 0);
    pair pair = connect_pair_with(record, &journal);
    call call;
    for (int index = 0; index < PEER_COUNT; index++) {
        sem_wait(&journal.connected);
    }
    ticketing_ticket *ticket = granted(&pair);
    ticketing_ticket_free(ticket);
    received release = next_release(&pair);
    reply_to(&pair, &release, 'N');
    start_acquire(&pair, &TIMES, &call, NULL);
    received acquire = next_request(&pair);
    reply_to(&pair, &acquire, 'B');
    assert_int_equal(outcome_of(&call), TICKETING_ERROR_BUSY);
    assert_int_equal(ticketing_acquire(pair.broker, "a b", &TIMES, &ticket), TICKETING_ERROR_INVALID_INPUT);
    ticketing_broker_close(pair.broker);
    assert_int_equal(ticketing_acquire(pair.broker, "l", &TIMES, &ticket), TICKETING_ERROR_CLOSED);
    end(&pair);
    assert_string_equal(journal.text, "connected\n"
                                      "connected\n"
                                      "acquired k: Ok\n"
                                      "released k: NotHeld\n"
                                      "acquire_failed k: Busy\n"
                                      "disconnected: the broker was closed\n"
                                      "disconnected: the broker was closed\n"
                                      "acquire_failed l: Closed\n");
}

/* Writing to this page is a fault, until the handler has run. */
static char *guarded_page;
static volatile sig_atomic_t fault_count;

static void handle_fault(int number) {
    (void)number;
    fault_count++;
    mprotect(guarded_page, 1, PROT_READ | PROT_WRITE);
}

static void crash(void *context, const ticketing_event *event) {
    (void)event;
    pthread_sigmask(SIG_BLOCK, NULL, context);
    *(volatile char *)guarded_page = 1;
}

static void a_crash_in_a_callback_runs_the_handler_of_the_program(void **state) {
    (void)state;
    guarded_page = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    struct sigaction action = {.sa_handler = handle_fault};
    struct sigaction before;
    sigaction(SIGSEGV, &action, &before);

    sigset_t blocked;
    pair pair = connect_pair_with(crash, &blocked);
    end(&pair);
    sigaction(SIGSEGV, &before, NULL);
    munmap(guarded_page, 1);

    assert_int_equal(fault_count, 1);
    const int faults[] = {SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
    for (size_t index = 0; index < sizeof faults / sizeof *faults; index++) {
        assert_false(sigismember(&blocked, faults[index]));
    }
    assert_true(sigismember(&blocked, SIGINT) && sigismember(&blocked, SIGPIPE));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_listener_gets_all_events),
        cmocka_unit_test(a_crash_in_a_callback_runs_the_handler_of_the_program),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

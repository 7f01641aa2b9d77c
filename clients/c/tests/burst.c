/* Tests that a broker sends a long queue of requests without the help of a reply or a timer. */
#include <pthread.h>
#include <string.h>

#include "peers.h"

/* With the longest key, this many acquires fill the write buffer twice. */
#define ACQUIRE_COUNT 1000

static sem_t acquires_ended;

/* Runs a polled broker until it has closed. Once the loop sleeps, only a descriptor wakes it. */
static void *serve_descriptors(void *broker) {
    while (ticketing_broker_process(broker)) {
        ticketing_poll wanted[TICKETING_POLL_COUNT_MAX];
        struct pollfd polls[TICKETING_POLL_COUNT_MAX];
        size_t count = ticketing_broker_polls(broker, wanted);
        for (size_t index = 0; index < count; index++) {
            polls[index].fd = wanted[index].fd;
            polls[index].events =
                (short)((wanted[index].events & 1 ? POLLIN : 0) | (wanted[index].events & 2 ? POLLOUT : 0));
        }

        poll(polls, count, ticketing_broker_timeout_ms(broker) == 0 ? 0 : -1);
    }
    return NULL;
}

static void count_outcome(void *context, ticketing_status status, ticketing_ticket *ticket) {
    (void)context;
    (void)status;
    (void)ticket;
    sem_post(&acquires_ended);
}

/* Nothing is sent while a callback runs, so all these requests queue up. */
static void release_behind_a_burst(void *broker, ticketing_status status, ticketing_ticket *ticket) {
    assert_int_equal(status, TICKETING_OK);

    char bytes[KEY_SIZE_BYTES_MAX];
    memset(bytes, 'k', sizeof bytes);
    const ticketing_key key = {bytes, sizeof bytes};
    /* An acquire with a wait would bring a note, and the answer to that note would wake the loop. */
    const ticketing_acquire_options no_wait = {.lease_seconds = TIMES.lease_seconds};
    for (size_t index = 0; index < ACQUIRE_COUNT; index++) {
        assert_int_equal(ticketing_acquire_start(broker, &key, 1, &no_wait, count_outcome, NULL, NULL), TICKETING_OK);
    }

    ticketing_ticket_free(ticket);
}

static void a_release_is_sent_behind_unanswered_acquires(void **state) {
    (void)state;
    pair pair;
    pthread_t loop;
    ticketing_options *options;
    sem_init(&acquires_ended, 0, 0);
    pair.listener = listen_on_loopback("127.0.0.1", &options);
    assert_int_equal(ticketing_broker_new_polled(options, &pair.broker), TICKETING_OK);
    ticketing_options_free(options);
    pthread_create(&loop, NULL, serve_descriptors, pair.broker);
    for (size_t index = 0; index < PEER_COUNT; index++) {
        pair.peers[index].fd = accept_peer(pair.listener, (uint8_t)index);
        pair.peers[index].events = POLLIN;
    }

    assert_int_equal(ticketing_acquire_start(pair.broker, &KEY, 1, &TIMES, release_behind_a_burst, pair.broker, NULL),
                     TICKETING_OK);
    received first = next_request(&pair);
    reply_to(&pair, &first, 'A');

    static received acquires[ACQUIRE_COUNT];
    for (size_t index = 0; index < ACQUIRE_COUNT; index++) {
        acquires[index] = next_request(&pair);
    }
    received release = next_release(&pair);

    for (size_t index = 0; index < ACQUIRE_COUNT; index++) {
        reply_to(&pair, &acquires[index], 'T');
    }
    reply_to(&pair, &release, 'R');
    for (size_t index = 0; index < ACQUIRE_COUNT; index++) {
        sem_wait(&acquires_ended);
    }

    ticketing_broker_close(pair.broker);
    pthread_join(loop, NULL);
    /* On a slow machine the broker has also sent a probe, which `end` would object to. */
    lose(&pair, release.peer);
    end(&pair);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_release_is_sent_behind_unanswered_acquires),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

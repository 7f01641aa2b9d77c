/* Makes the public API available on standard input and output, for the conformance suite. Contract:
 * conformance/DRIVER.md. With the argument `blocking`, it uses the blocking calls, which can't be cancelled. */
#include <inttypes.h>
#include <pthread.h>
#include <search.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "ticketing/ticketing.h"

#define LINE_SIZE_MAX 65536
#define WORD_COUNT_MAX 16
#define KEY_COUNT_MAX 64

#define OPTION_COUNT_MAX 11
#define MESSAGE_SIZE_MAX 2048
#define EVENT_KIND_COUNT 5

/* Each verb with its options. */
static const char *const KNOWN[][1 + OPTION_COUNT_MAX] = {
    {"open", "url", "addrs", "mode", "fingerprint", "token", "tls", "server_name", "name", "pending", "events",
     "explain"},
    {"ready", "broker", "timeout_ms", "explain"},
    {"acquire", "broker", "key", "wait_ms", "lease", "budget_ms", "hold_max", "wait_max_ms", "drop", "explain"},
    {"acquire-set", "broker", "keys", "wait_ms", "lease", "budget_ms", "hold_max", "wait_max_ms", "explain"},
    {"cancel", "target"},
    {"release", "ticket", "explain"},
    {"lease-end", "ticket"},
    {"remaining", "ticket"},
    {"events", "broker"},
    {"drop", "ticket"},
    {"close", "broker"},
    {"pairs", "broker", "key", "callers", "count", "shared"},
};

/* The object that belongs to a tag. */
typedef struct tagged {
    char *tag;
    ticketing_broker *broker;
    ticketing_ticket *ticket;
    ticketing_operation *operation;
    /* The broker of an acquire whose error is to be explained. */
    ticketing_broker *explaining;
    /* How often the broker has reported each kind of event. */
    unsigned events[EVENT_KIND_COUNT];
    struct tagged *next;
} entry;

static bool is_blocking;
static entry *entries;
/* The same entries in a search tree. Some scenarios have many thousands. */
static void *entries_by_tag;
static pthread_mutex_t entries_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t output_lock = PTHREAD_MUTEX_INITIALIZER;
/* Each thread that runs a command posts this at its end. */
static sem_t thread_ended;
static size_t started_thread_count;

typedef struct command {
    char *line;
    const char *verb;
    const char *tag;
    const char *names[WORD_COUNT_MAX];
    const char *values[WORD_COUNT_MAX];
    size_t count;
} command;

static void print(const char *tag, const char *text) {
    pthread_mutex_lock(&output_lock);
    printf("%s %s\n", tag, text);
    fflush(stdout);
    pthread_mutex_unlock(&output_lock);
}

/* `message` may be NULL. */
static void print_explained(const char *tag, ticketing_status status, const char *message) {
    char text[64 + 2 * MESSAGE_SIZE_MAX];
    int size = ticketing_kind(status) == TICKETING_ERROR_REJECTED
                   ? snprintf(text, sizeof text, "error Rejected %d", ticketing_rejection_code(status))
                   : snprintf(text, sizeof text, "error %s", ticketing_status_name(status));
    for (size_t index = 0; message != NULL && message[index] != 0 && index < MESSAGE_SIZE_MAX; index++) {
        size += snprintf(text + size, sizeof text - (size_t)size, "%s%02x", index == 0 ? " message=" : "",
                         (unsigned char)message[index]);
    }
    print(tag, text);
}

/* Prints the error of a call, with its message if there is a broker to ask. */
static void print_failure(const char *tag, ticketing_status status, ticketing_broker *explaining) {
    char failure[MESSAGE_SIZE_MAX];
    const char *message = explaining == NULL ? NULL : ticketing_strerror(status);
    if (explaining != NULL && (status == TICKETING_ERROR_NOT_CONNECTED || status == TICKETING_ERROR_UNAUTHORIZED)) {
        ticketing_broker_failure(explaining, failure, sizeof failure);
        message = failure;
    }
    print_explained(tag, status, message);
}

static int compare_tags(const void *left, const void *right) {
    return strcmp(((const entry *)left)->tag, ((const entry *)right)->tag);
}

static entry *find(const char *tag) {
    pthread_mutex_lock(&entries_lock);
    entry **node = tag == NULL ? NULL : tfind(&(entry){.tag = (char *)tag}, &entries_by_tag, compare_tags);
    entry *found = node == NULL ? NULL : *node;
    pthread_mutex_unlock(&entries_lock);
    return found;
}

static entry *add(const char *tag) {
    entry *added = calloc(1, sizeof *added);
    added->tag = strdup(tag);
    pthread_mutex_lock(&entries_lock);
    added->next = entries;
    entries = added;
    tsearch(added, &entries_by_tag, compare_tags);
    pthread_mutex_unlock(&entries_lock);
    return added;
}

static const char *option(const command *command, const char *name) {
    for (size_t index = 0; index < command->count; index++) {
        if (strcmp(command->names[index], name) == 0) {
            return command->values[index];
        }
    }
    return NULL;
}

static int is_known(const command *command) {
    for (size_t verb = 0; verb < sizeof KNOWN / sizeof *KNOWN; verb++) {
        if (strcmp(KNOWN[verb][0], command->verb) != 0) {
            continue;
        }
        for (size_t index = 0; index < command->count; index++) {
            int is_found = 0;
            for (size_t name = 1; name <= OPTION_COUNT_MAX && KNOWN[verb][name] != NULL; name++) {
                is_found |= strcmp(KNOWN[verb][name], command->names[index]) == 0;
            }
            if (!is_found) {
                return 0;
            }
        }
        return 1;
    }
    return 0;
}

/* Decodes hexadecimal digits, "-" for none, and adds a zero byte. The caller frees the result. */
static uint8_t *unhex(const char *hex, size_t *size) {
    if (strcmp(hex, "-") == 0) {
        hex = "";
    }
    *size = strlen(hex) / 2;
    uint8_t *bytes = calloc(*size + 1, 1);
    for (size_t index = 0; index < *size; index++) {
        unsigned value;
        sscanf(hex + 2 * index, "%2x", &value);
        bytes[index] = (uint8_t)value;
    }
    return bytes;
}

/* Replaces %20 by a space and %09 by a tab. */
static void unescape(char *text) {
    for (const char *from = text; *from != 0; text++) {
        int is_space = strncmp(from, "%20", 3) == 0;
        if (is_space || strncmp(from, "%09", 3) == 0) {
            *text = is_space ? ' ' : '\t';
            from += 3;
        } else {
            *text = *from++;
        }
    }
    *text = 0;
}

/* ---- Commands ------------------------------------------------------------------------------------------------- */

static ticketing_status set_servers(ticketing_options *options, const command *command, int *is_bad) {
    char *addresses = strdup(option(command, "addrs"));
    ticketing_status status = TICKETING_OK;
    char *rest = addresses;
    unescape(addresses);
    for (char *address = strtok_r(rest, ",", &rest); address != NULL && status == TICKETING_OK;
         address = strtok_r(NULL, ",", &rest)) {
        status = ticketing_options_add_address(options, address);
    }
    free(addresses);
    const char *mode = option(command, "mode");
    if (strcmp(mode, "cluster") == 0 && status == TICKETING_OK) {
        const char *fingerprint = option(command, "fingerprint");
        status = ticketing_options_set_fingerprint(options, fingerprint == NULL ? "" : fingerprint);
    } else if (strcmp(mode, "cluster") != 0 && strcmp(mode, "single") != 0) {
        *is_bad = 1;
    }
    return status;
}

static ticketing_status set_options(ticketing_options *options, const command *command, int *is_bad) {
    const char *url = option(command, "url");
    ticketing_status status =
        url != NULL ? ticketing_options_set_url(options, url) : set_servers(options, command, is_bad);
    const char *token = option(command, "token");
    if (token != NULL && status == TICKETING_OK) {
        size_t size;
        uint8_t *bytes = unhex(token, &size);
        status = ticketing_options_set_token(options, bytes, size);
        free(bytes);
    }
    const char *client_name = option(command, "name");
    if (client_name != NULL && status == TICKETING_OK) {
        size_t size;
        char *text = (char *)unhex(client_name, &size);
        status = ticketing_options_set_client_name(options, text);
        free(text);
    }
    const char *pending = option(command, "pending");
    if (pending != NULL && status == TICKETING_OK) {
        status = ticketing_options_set_pending_max(options, (unsigned)strtoul(pending, NULL, 10));
    }
    const char *name = option(command, "server_name");
    if (name != NULL && status == TICKETING_OK) {
        status = ticketing_options_set_server_name(options, name);
    }
    const char *tls = option(command, "tls");
    if (tls == NULL || status != TICKETING_OK || strcmp(tls, "off") == 0) {
        return status;
    }
    if (strcmp(tls, "system") == 0) {
        return ticketing_options_set_tls_system_roots(options);
    }
    if (strcmp(tls, "insecure") == 0) {
        return ticketing_options_set_tls_insecure(options);
    }
    if (strncmp(tls, "ca:", 3) == 0) {
        return ticketing_options_set_tls_ca_file(options, tls + 3);
    }
    *is_bad = 1;
    return status;
}

static void count_event(void *context, const ticketing_event *event) {
    entry *entry = context;
    __atomic_add_fetch(&entry->events[event->kind], 1, __ATOMIC_RELAXED);
}

static void do_events(const command *command) {
    entry *entry = find(option(command, "broker"));
    char text[160] = "events";
    size_t size = strlen(text);
    for (int kind = 0; entry != NULL && kind < EVENT_KIND_COUNT; kind++) {
        unsigned count = __atomic_load_n(&entry->events[kind], __ATOMIC_RELAXED);
        size += (size_t)snprintf(text + size, sizeof text - size, " %s=%u",
                                 ticketing_event_name((ticketing_event_kind)kind), count);
    }
    print(command->tag, entry == NULL ? "error BadCommand" : text);
}

static void do_open(const command *command) {
    ticketing_options *options = ticketing_options_new();
    ticketing_broker *broker = NULL;
    entry *entry = add(command->tag);
    int is_bad = 0;
    ticketing_status status = set_options(options, command, &is_bad);
    if (option(command, "events") != NULL) {
        ticketing_options_set_listener(options, count_event, entry);
    }
    if (status == TICKETING_OK && !is_bad) {
        status = ticketing_broker_new(options, &broker);
    }
    if (is_bad) {
        print(command->tag, "error BadCommand");
    } else if (status != TICKETING_OK) {
        fprintf(stderr, "%s\n", ticketing_options_error(options));
        print_explained(command->tag, status,
                        option(command, "explain") != NULL ? ticketing_options_error(options) : NULL);
    } else {
        entry->broker = broker;
        print(command->tag, "ok");
    }
    ticketing_options_free(options);
}

static void acquired(void *context, ticketing_status status, ticketing_ticket *ticket) {
    entry *entry = context;
    if (status != TICKETING_OK) {
        print_failure(entry->tag, status, entry->explaining);
        return;
    }
    char text[96];
    entry->ticket = ticket;
    snprintf(text, sizeof text, "granted token=%" PRIu64 " remaining_ms=%" PRIu32, ticketing_ticket_token(ticket),
             ticketing_ticket_remaining_ms(ticket));
    print(entry->tag, text);
}

static size_t parse_keys(const command *command, ticketing_key *keys) {
    const char *one = option(command, "key");
    char *list = strdup(one != NULL ? one : option(command, "keys"));
    size_t count = 0;
    char *rest = list;
    for (char *hex = strtok_r(rest, ",", &rest); hex != NULL && count < KEY_COUNT_MAX;
         hex = strtok_r(NULL, ",", &rest)) {
        keys[count].bytes = unhex(hex, &keys[count].size);
        count++;
    }
    free(list);
    return count;
}

/* Returns 0 if the number does not fit the API's type. */
static int parse_u32(const char *text, uint32_t *value) {
    char *end;
    long long parsed = strtoll(text, &end, 10);
    *value = (uint32_t)parsed;
    return *end == 0 && parsed >= 0 && parsed <= UINT32_MAX;
}

/* Returns 0 if the tag has no ticket. */
static int drop_ticket(const char *tag) {
    entry *entry = find(tag);
    if (entry == NULL || entry->ticket == NULL) {
        return 0;
    }
    ticketing_ticket_free(entry->ticket);
    entry->ticket = NULL;
    return 1;
}

/* The arguments of an acquire. */
typedef struct request {
    ticketing_broker *broker;
    ticketing_key keys[KEY_COUNT_MAX];
    size_t count;
    ticketing_acquire_options options;
    bool is_long_wait;
    bool is_hold;
    uint32_t wait_max_seconds;
    uint32_t hold_max_seconds;
} request;

static ticketing_status start_acquire(const request *request, entry *entry) {
    if (request->is_long_wait) {
        return ticketing_long_wait_start(request->broker, request->keys, request->count, &request->options,
                                         request->wait_max_seconds, request->hold_max_seconds, acquired, entry,
                                         &entry->operation);
    }
    if (request->is_hold) {
        return ticketing_hold_start(request->broker, request->keys, request->count, &request->options,
                                    request->hold_max_seconds, acquired, entry, &entry->operation);
    }
    return ticketing_acquire_start(request->broker, request->keys, request->count, &request->options, acquired, entry,
                                   &entry->operation);
}

static ticketing_status acquire_blocking(const request *request, ticketing_ticket **ticket) {
    ticketing_broker *broker = request->broker;
    const ticketing_acquire_options *options = &request->options;
    const ticketing_key *keys = request->keys;
    uint32_t hold_max_seconds = request->hold_max_seconds;
    if (request->is_long_wait) {
        return ticketing_long_wait(broker, keys, request->count, options, request->wait_max_seconds, hold_max_seconds,
                                   ticket);
    }

    /* Only the calls for sets take a key that contains a zero byte. */
    if (request->count == 1 && strlen(keys->bytes) == keys->size) {
        return request->is_hold ? ticketing_hold(broker, keys->bytes, options, hold_max_seconds, ticket)
                                : ticketing_acquire(broker, keys->bytes, options, ticket);
    }
    return request->is_hold ? ticketing_hold_set(broker, keys, request->count, options, hold_max_seconds, ticket)
                            : ticketing_acquire_set(broker, keys, request->count, options, ticket);
}

static const char *problem_of(const request *request) {
    if (request->is_long_wait) {
        return ticketing_long_wait_problem(request->keys, request->count, &request->options, request->wait_max_seconds,
                                           request->hold_max_seconds);
    }
    return request->is_hold
               ? ticketing_hold_problem(request->keys, request->count, &request->options, request->hold_max_seconds)
               : ticketing_acquire_problem(request->keys, request->count, &request->options);
}

static void do_acquire(const command *command) {
    entry *broker = find(option(command, "broker"));
    const char *dropped = option(command, "drop");
    if (broker == NULL || broker->broker == NULL || (dropped != NULL && !drop_ticket(dropped))) {
        print(command->tag, "error BadCommand");
        return;
    }

    const char *budget = option(command, "budget_ms");
    const char *hold_max = option(command, "hold_max");
    const char *wait_max = option(command, "wait_max_ms");
    ticketing_broker *explaining = option(command, "explain") != NULL ? broker->broker : NULL;
    request request = {.broker = broker->broker, .is_long_wait = wait_max != NULL, .is_hold = hold_max != NULL};
    uint32_t wait_max_ms = 0;
    if (!parse_u32(option(command, "wait_ms"), &request.options.wait_ms) ||
        !parse_u32(option(command, "lease"), &request.options.lease_seconds) ||
        (budget != NULL && !parse_u32(budget, &request.options.budget_ms)) ||
        (wait_max != NULL && !parse_u32(wait_max, &wait_max_ms)) ||
        (hold_max != NULL && !parse_u32(hold_max, &request.hold_max_seconds))) {
        print_failure(command->tag, TICKETING_ERROR_INVALID_INPUT, explaining);
        return;
    }
    request.wait_max_seconds = wait_max_ms / 1000 + (wait_max_ms % 1000 != 0);
    request.count = parse_keys(command, request.keys);

    entry *entry = add(command->tag);
    entry->explaining = explaining;
    ticketing_ticket *ticket = NULL;
    ticketing_status status = is_blocking ? acquire_blocking(&request, &ticket) : start_acquire(&request, entry);
    if (status == TICKETING_ERROR_INVALID_INPUT && explaining != NULL) {
        print_explained(command->tag, status, problem_of(&request));
    } else if (is_blocking || status != TICKETING_OK) {
        acquired(entry, status, ticket);
    }

    for (size_t index = 0; index < request.count; index++) {
        free((void *)(uintptr_t)request.keys[index].bytes);
    }
}

/* What the outcome of a release needs, which may come after its command has been freed. */
typedef struct release {
    char *tag;
    bool explains;
} release;

static void released(void *context, ticketing_status status) {
    release *release = context;
    if (status == TICKETING_OK) {
        print(release->tag, "released");
    } else if (status == TICKETING_NOT_HELD) {
        print(release->tag, "not-held");
    } else {
        print_explained(release->tag, status, release->explains ? ticketing_strerror(status) : NULL);
    }
    free(release->tag);
    free(release);
}

static void do_release(const command *command) {
    entry *entry = find(option(command, "ticket"));
    if (entry == NULL || entry->ticket == NULL) {
        print(command->tag, "error BadCommand");
        return;
    }
    release *release = malloc(sizeof *release);
    *release = (struct release){strdup(command->tag), option(command, "explain") != NULL};
    ticketing_status status =
        is_blocking ? ticketing_release(entry->ticket) : ticketing_release_start(entry->ticket, released, release);
    if (is_blocking || status != TICKETING_OK) {
        released(release, status);
    }
}

static void lease_ended(void *context, ticketing_status status) {
    char *tag = context;
    if (status != TICKETING_OK) {
        print(tag, "ended");
    }
    free(tag);
}

static void do_lease_end(const command *command) {
    entry *entry = find(option(command, "ticket"));
    char *tag = strdup(command->tag);
    if (entry == NULL || entry->ticket == NULL) {
        print(tag, "error BadCommand");
        free(tag);
        return;
    }
    ticketing_status status = ticketing_ticket_on_lease_end(entry->ticket, lease_ended, tag);
    if (status == TICKETING_ERROR_CLOSED) {
        lease_ended(tag, status);
    } else if (status != TICKETING_OK) {
        print_explained(tag, status, NULL);
        free(tag);
    }
}

static void do_remaining(const command *command) {
    entry *entry = find(option(command, "ticket"));
    char text[32] = "error BadCommand";
    if (entry != NULL && entry->ticket != NULL) {
        snprintf(text, sizeof text, "remaining ms=%" PRIu32, ticketing_ticket_remaining_ms(entry->ticket));
    }
    print(command->tag, text);
}

static void do_drop(const command *command) {
    print(command->tag, drop_ticket(option(command, "ticket")) ? "ok" : "error BadCommand");
}

static void do_cancel(const command *command) {
    entry *entry = find(option(command, "target"));
    if (entry == NULL || entry->operation == NULL) {
        print(command->tag, "error BadCommand");
        return;
    }
    ticketing_operation_cancel(entry->operation);
    print(command->tag, "ok");
}

typedef struct caller {
    pthread_t thread;
    ticketing_broker *broker;
    char key[192];
    long *left;
    long *failed;
    /* The time that each acquire took, or NULL. All callers share it. */
    long long *waits;
} caller;

static long long now_nanoseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static void *run_pairs(void *context) {
    caller *caller = context;
    const ticketing_acquire_options options = {5000, 30, 0};
    long pair;
    while ((pair = __atomic_sub_fetch(caller->left, 1, __ATOMIC_RELAXED)) >= 0) {
        ticketing_ticket *ticket = NULL;
        long long asked = now_nanoseconds();
        ticketing_status status = ticketing_acquire(caller->broker, caller->key, &options, &ticket);
        if (caller->waits != NULL) {
            caller->waits[pair] = now_nanoseconds() - asked;
        }
        if (status != TICKETING_OK || ticketing_release(ticket) != TICKETING_OK) {
            __atomic_fetch_add(caller->failed, 1, __ATOMIC_RELAXED);
        }
        ticketing_ticket_free(ticket);
    }
    return NULL;
}

static void do_pairs(const command *command, ticketing_broker *broker) {
    size_t count = strtoul(option(command, "callers"), NULL, 10);
    long left = strtol(option(command, "count"), NULL, 10);
    long total = left;
    long failed = 0;
    size_t size;
    uint8_t *prefix = unhex(option(command, "key"), &size);
    caller *callers = calloc(count, sizeof *callers);
    size_t wait_count = option(command, "shared") == NULL ? 0 : (size_t)total;
    long long *waits = wait_count == 0 ? NULL : calloc(wait_count, sizeof *waits);
    long long begin = now_nanoseconds();
    for (size_t index = 0; index < count; index++) {
        callers[index].broker = broker;
        callers[index].left = &left;
        callers[index].failed = &failed;
        callers[index].waits = waits;
        snprintf(callers[index].key, sizeof callers[index].key, "%.*s%zu", (int)size, (const char *)prefix,
                 waits == NULL ? index : 0);
        pthread_create(&callers[index].thread, NULL, run_pairs, &callers[index]);
    }
    for (size_t index = 0; index < count; index++) {
        pthread_join(callers[index].thread, NULL);
    }
    long long nanoseconds = now_nanoseconds() - begin;
    pthread_mutex_lock(&output_lock);
    printf("%s pairs count=%ld failed=%ld nanoseconds=%lld waits=", command->tag, total, failed, nanoseconds);
    for (size_t index = 0; index < wait_count; index++) {
        printf("%s%lld", index == 0 ? "" : ",", waits[index]);
    }
    printf("\n");
    fflush(stdout);
    pthread_mutex_unlock(&output_lock);
    free(waits);
    free(callers);
    free(prefix);
}

/* The commands `ready`, `close` and `pairs`. */
static void do_with_broker(const command *command) {
    entry *entry = find(option(command, "broker"));
    if (entry == NULL || entry->broker == NULL) {
        print(command->tag, "error BadCommand");
    } else if (strcmp(command->verb, "ready") == 0) {
        unsigned timeout_ms = (unsigned)strtoul(option(command, "timeout_ms"), NULL, 10);
        ticketing_status status = ticketing_broker_wait_ready(entry->broker, timeout_ms);
        if (status == TICKETING_OK) {
            print(command->tag, "ok");
        } else {
            print_failure(command->tag, status, option(command, "explain") != NULL ? entry->broker : NULL);
        }
    } else if (strcmp(command->verb, "close") == 0) {
        ticketing_broker_close(entry->broker);
        print(command->tag, "ok");
    } else {
        do_pairs(command, entry->broker);
    }
}

/* Takes ownership of the command. */
static void run(command *command) {
    const char *verb = command->verb;
    if (!is_known(command)) {
        print(command->tag, "error BadCommand");
    } else if (strcmp(verb, "open") == 0) {
        do_open(command);
    } else if (strncmp(verb, "acquire", 7) == 0) {
        do_acquire(command);
    } else if (strcmp(verb, "cancel") == 0) {
        do_cancel(command);
    } else if (strcmp(verb, "release") == 0) {
        do_release(command);
    } else if (strcmp(verb, "lease-end") == 0) {
        do_lease_end(command);
    } else if (strcmp(verb, "remaining") == 0) {
        do_remaining(command);
    } else if (strcmp(verb, "events") == 0) {
        do_events(command);
    } else if (strcmp(verb, "drop") == 0) {
        do_drop(command);
    } else {
        do_with_broker(command);
    }
    free(command->line);
    free(command);
}

static bool blocks(const char *verb) {
    if (strncmp(verb, "acquire", 7) == 0 || strcmp(verb, "release") == 0) {
        return is_blocking;
    }
    return strcmp(verb, "ready") == 0 || strcmp(verb, "close") == 0 || strcmp(verb, "pairs") == 0;
}

static void *run_thread(void *command) {
    run(command);
    sem_post(&thread_ended);
    return NULL;
}

/* Runs a command on its own thread, which takes ownership of it. */
static void start_thread(command *command) {
    entry *closed = strcmp(command->verb, "close") == 0 ? find(option(command, "broker")) : NULL;
    pthread_t thread;
    if (pthread_create(&thread, NULL, run_thread, command) != 0) {
        fputs("cannot start a thread\n", stderr);
        abort();
    }
    pthread_detach(thread);
    started_thread_count++;

    /* Commands after a close find a broker that refuses calls. */
    while (closed != NULL && closed->broker != NULL &&
           ticketing_broker_wait_ready(closed->broker, 0) != TICKETING_ERROR_CLOSED) {
    }
}

static void parse(const char *line) {
    command *parsed = calloc(1, sizeof *parsed);
    parsed->line = strdup(line);
    parsed->line[strcspn(parsed->line, "\n")] = 0;
    char *rest = parsed->line;
    parsed->verb = strtok_r(rest, " ", &rest);
    parsed->tag = strtok_r(NULL, " ", &rest);
    for (char *word = strtok_r(NULL, " ", &rest); word != NULL && parsed->count < WORD_COUNT_MAX;
         word = strtok_r(NULL, " ", &rest)) {
        char *equals = strchr(word, '=');
        *equals = 0;
        parsed->names[parsed->count] = word;
        parsed->values[parsed->count++] = equals + 1;
    }
    if (blocks(parsed->verb)) {
        start_thread(parsed);
    } else {
        run(parsed);
    }
}

/* Closes every broker. Then frees all entries, because LeakSanitizer ignores what they still point to. */
static void finish(void) {
    pthread_mutex_lock(&entries_lock);
    entry *newest = entries;
    pthread_mutex_unlock(&entries_lock);
    for (entry *entry = newest; entry != NULL; entry = entry->next) {
        if (entry->broker != NULL) {
            ticketing_broker_close(entry->broker);
        }
    }
    for (size_t index = 0; index < started_thread_count; index++) {
        sem_wait(&thread_ended);
    }

    while (entries != NULL) {
        entry *entry = entries;
        entries = entry->next;
        tdelete(entry, &entries_by_tag, compare_tags);
        ticketing_operation_free(entry->operation);
        ticketing_ticket_free(entry->ticket);
        ticketing_broker_free(entry->broker);
        free(entry->tag);
        free(entry);
    }
}

int main(int argument_count, char **arguments) {
    is_blocking = argument_count > 1 && strcmp(arguments[1], "blocking") == 0;
    sem_init(&thread_ended, 0, 0);

    static char line[LINE_SIZE_MAX];
    while (fgets(line, sizeof line, stdin) != NULL) {
        parse(line);
    }
    finish();
    return 0;
}

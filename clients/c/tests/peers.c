#include "peers.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* Longer than the answer grace of a request with wait 0. */
#define REQUEST_TIME_MS 20000

static void read_all(int fd, void *bytes, size_t size) { assert_int_equal(recv(fd, bytes, size, MSG_WAITALL), size); }

static uint64_t read_u64(const uint8_t *bytes) {
    uint64_t value = 0;
    for (int index = 0; index < 8; index++) {
        value = value << 8 | bytes[index];
    }
    return value;
}

int listen_on_loopback(const char *host, ticketing_options **options) {
    char text[32];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(listener, PEER_COUNT), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    snprintf(text, sizeof text, "%s:%u", host, ntohs(address.sin_port));
    *options = ticketing_options_new();
    assert_int_equal(ticketing_options_add_address(*options, text), TICKETING_OK);
    assert_int_equal(ticketing_options_set_client_name(*options, "off"), TICKETING_OK);
    return listener;
}

int accept_peer(int listener, uint8_t number) { return accept_peer_with(listener, number, "\1"); }

int accept_peer_with(int listener, uint8_t number, const char *verdict) {
    uint8_t hello[HELLO_SIZE] = {'T', 'C', 'K', 'C', 'L', 'I', '3', 0, 0, 3, 0, 255};
    uint8_t proof[PROOF_SIZE];
    memset(hello + 12, number, 16);
    /* A test that moves the clock ends the handshakes of the connections that wait to be accepted. */
    for (int abandoned = 0; abandoned <= PEER_COUNT; abandoned++) {
        int fd = accept(listener, NULL, NULL);
        send(fd, hello, sizeof hello, MSG_NOSIGNAL);
        if (recv(fd, proof, sizeof proof, MSG_WAITALL) == sizeof proof) {
            send(fd, verdict, strlen(verdict), MSG_NOSIGNAL);
            return fd;
        }
        close(fd);
    }
    fail_msg("the client sends no proof");
    return -1;
}

pair connect_pair(void) { return connect_pair_with(NULL, NULL); }

pair connect_pair_with(ticketing_listener listener, void *context) {
    pair pair;
    ticketing_options *options;
    pair.listener = listen_on_loopback("127.0.0.1", &options);
    ticketing_options_set_listener(options, listener, context);
    assert_int_equal(ticketing_broker_new(options, &pair.broker), TICKETING_OK);
    ticketing_options_free(options);
    for (size_t index = 0; index < PEER_COUNT; index++) {
        pair.peers[index].fd = accept_peer(pair.listener, (uint8_t)index);
        pair.peers[index].events = POLLIN;
    }
    return pair;
}

static received next_frame(pair *pair) {
    received request = {0};
    uint8_t head[HEAD_SIZE];
    uint8_t body[REQUEST_SIZE_MAX];
    assert_true(poll(pair->peers, PEER_COUNT, REQUEST_TIME_MS) > 0);
    while (pair->peers[request.peer].revents == 0) {
        request.peer++;
    }
    read_all(pair->peers[request.peer].fd, head, sizeof head);
    read_all(pair->peers[request.peer].fd, body, head[2]);
    request.op = (char)head[0];
    request.id = read_u64(body);
    size_t key_at = 10;
    if (request.op == 'R' || request.op == 'G') {
        request.token = read_u64(body + 8);
        key_at = 16;
    }
    request.key_size = head[2] - key_at;
    memcpy(request.key, body + key_at, request.key_size);
    return request;
}

received next_request(pair *pair) {
    received note = next_frame(pair);
    if (note.op != 'R' || note.key[0] != ' ') {
        return note;
    }
    refuse(pair, &note, 1);
    received acquire = next_frame(pair);
    assert_int_equal(acquire.peer, note.peer);
    assert_int_equal(acquire.id, note.id + 1);
    acquire.note_first = note.token;
    acquire.note_now = read_u64(note.key + 1);
    return acquire;
}

/* Sends a reply whose body is the request id, zero bytes and `last`. */
static void send_reply(pair *pair, const received *request, char op, uint8_t body_size, uint8_t last) {
    uint8_t frame[HEAD_SIZE + 16] = {(uint8_t)op, 0, body_size};
    frame[HEAD_SIZE + body_size - 1] = last;
    for (int index = 0; index < 8; index++) {
        frame[HEAD_SIZE + index] = (uint8_t)(request->id >> (56 - 8 * index));
    }
    send(pair->peers[request->peer].fd, frame, HEAD_SIZE + (size_t)body_size, MSG_NOSIGNAL);
}

void reply_to(pair *pair, const received *request, char op) {
    send_reply(pair, request, op, op == 'A' ? 16 : 8, TOKEN);
}

void refuse(pair *pair, const received *request, uint8_t code) { send_reply(pair, request, 'E', 9, code); }

/* Returns the next request, which must name the connection of the acquire. */
static received next_with_nonce(pair *pair, const received *acquire) {
    char key[34];
    received request = next_request(pair);
    memset(key, '0', sizeof key);
    key[0] = 0;
    for (size_t index = 2; index < 33; index += 2) {
        key[index] = (char)('0' + acquire->peer);
    }
    assert_int_equal(request.op, 'R');
    assert_int_equal(request.key_size, 33);
    assert_memory_equal(request.key, key, 33);
    return request;
}

received next_withdrawal(pair *pair, const received *acquire) {
    received request = next_with_nonce(pair, acquire);
    assert_int_equal(request.token, acquire->id);
    return request;
}

received next_probe(pair *pair, const received *acquire) {
    received request = next_with_nonce(pair, acquire);
    assert_int_equal(request.peer, acquire->peer);
    assert_int_equal(request.token, request.id);
    return request;
}

received next_release(pair *pair) {
    received request = next_request(pair);
    assert_int_equal(request.op, 'R');
    assert_int_equal(request.token, TOKEN);
    return request;
}

void lose(pair *pair, size_t peer) {
    close(pair->peers[peer].fd);
    pair->peers[peer].fd = -1;
}

void end(pair *pair) {
    char byte;
    ticketing_broker_free(pair->broker);
    for (size_t index = 0; index < PEER_COUNT; index++) {
        if (pair->peers[index].fd >= 0) {
            /* A client that closes with an unread answer resets the connection. */
            assert_true(recv(pair->peers[index].fd, &byte, 1, 0) <= 0);
            close(pair->peers[index].fd);
        }
    }
    close(pair->listener);
}

static void acquire_ended(void *context, ticketing_status status, ticketing_ticket *ticket) {
    call *call = context;
    call->status = status;
    call->ticket = ticket;
    sem_post(&call->ended);
}

void release_ended(void *context, ticketing_status status) { acquire_ended(context, status, NULL); }

void start_acquire(pair *pair, const ticketing_acquire_options *options, call *call, ticketing_operation **operation) {
    sem_init(&call->ended, 0, 0);
    assert_int_equal(ticketing_acquire_start(pair->broker, &KEY, 1, options, acquire_ended, call, operation),
                     TICKETING_OK);
}

void start_long_wait(pair *pair, uint32_t wait_max_seconds, call *call, ticketing_operation **operation) {
    sem_init(&call->ended, 0, 0);
    assert_int_equal(
        ticketing_long_wait_start(pair->broker, &KEY, 1, &TIMES, wait_max_seconds, 0, acquire_ended, call, operation),
        TICKETING_OK);
}

void start_release(ticketing_ticket *ticket, call *call) {
    sem_init(&call->ended, 0, 0);
    assert_int_equal(ticketing_release_start(ticket, release_ended, call), TICKETING_OK);
}

ticketing_status outcome_of(call *call) {
    /* Tests move the time of clock_gettime, which would lengthen this wait by as much. */
    struct timespec until;
    timespec_get(&until, TIME_UTC);
    until.tv_sec += REQUEST_TIME_MS / 1000;
    assert_int_equal(sem_timedwait(&call->ended, &until), 0);
    sem_destroy(&call->ended);
    return call->status;
}

ticketing_ticket *granted(pair *pair) { return granted_for(pair, TIMES.lease_seconds); }

ticketing_ticket *granted_for(pair *pair, uint32_t lease_seconds) {
    const ticketing_acquire_options times = {TIMES.wait_ms, lease_seconds, 0};
    call call;
    start_acquire(pair, &times, &call, NULL);
    received acquire = next_request(pair);
    assert_int_equal(acquire.op, 'A');
    reply_to(pair, &acquire, 'A');
    assert_int_equal(outcome_of(&call), TICKETING_OK);
    return call.ticket;
}

#include "dial.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "failure.h"

#ifdef __APPLE__
#define TCP_KEEPIDLE TCP_KEEPALIVE
#endif

/* Sets the socket options. Failures are ignored, because the connection works without these options. */
static void set_options(int fd) {
    static const int OPTIONS[][3] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
#ifdef TCP_KEEPIDLE
        {IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_SECONDS},
        {IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_SECONDS},
        {IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_COUNT},
#endif
#ifdef SO_NOSIGPIPE
        {SOL_SOCKET, SO_NOSIGPIPE, 1},
#endif
    };

    for (size_t index = 0; index < sizeof OPTIONS / sizeof *OPTIONS; index++) {
        setsockopt(fd, OPTIONS[index][0], OPTIONS[index][1], &OPTIONS[index][2], sizeof(int));
    }
}

static int open_socket(const struct addrinfo *address) {
    int fd = socket(address->ai_family, address->ai_socktype, address->ai_protocol);
    if (fd < 0) {
        return -1;
    }

    set_options(fd);
    int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0 || fcntl(fd, F_SETFD, FD_CLOEXEC) < 0) {
        close(fd);
        return -1;
    }
    return fd;
}

void dial_begin(dial *dial, struct addrinfo *addresses) {
    dial->addresses = addresses;
    dial->next_address = addresses;
    dial->tried_count = 0;
    dial->next_at = 0;
}

static void try_next(dial *dial, int64_t now) {
    const struct addrinfo *address = dial->next_address;
    dial->next_address = ++dial->tried_count < ADDRESS_COUNT_MAX ? address->ai_next : NULL;

    int fd = open_socket(address);
    if (fd >= 0 && (connect(fd, address->ai_addr, address->ai_addrlen) == 0 || errno == EINPROGRESS)) {
        dial->attempts[dial->attempt_count++] = (dial_attempt){fd, now + CONNECT_TIME};
        dial->next_at = now + CONNECT_STAGGER;
        return;
    }

    dial->reason = failure_of_errno(errno);
    if (fd >= 0) {
        close(fd);
    }
}

/* Returns the attempt's socket if it has connected, otherwise DIAL_PENDING or DIAL_FAILED. */
static int check(dial *dial, dial_attempt attempt, int64_t now) {
    struct pollfd entry = {.fd = attempt.fd, .events = POLLOUT};
    int error = 0;
    socklen_t size = sizeof error;

    if (poll(&entry, 1, 0) <= 0) {
        if (now < attempt.deadline) {
            return DIAL_PENDING;
        }
        dial->reason = "no connection within 5 s; check the address and the firewalls in between";
    } else if (getsockopt(attempt.fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == 0) {
        return attempt.fd;
    } else {
        dial->reason = failure_of_errno(error);
    }

    close(attempt.fd);
    return DIAL_FAILED;
}

int dial_advance(dial *dial, int64_t now) {
    for (size_t index = 0; index < dial->attempt_count;) {
        dial_attempt *attempt = &dial->attempts[index];
        int result = check(dial, *attempt, now);
        if (result == DIAL_PENDING) {
            index++;
            continue;
        }

        memmove(attempt, attempt + 1, (--dial->attempt_count - index) * sizeof *attempt);
        if (result != DIAL_FAILED) {
            return result;
        }
        dial->next_at = now;
    }

    while (dial->next_address != NULL && dial->next_at <= now) {
        try_next(dial, now);
    }
    return dial->attempt_count > 0 ? DIAL_PENDING : DIAL_FAILED;
}

int dial_socket(const dial *dial) { return dial->attempts[dial->attempt_count - 1].fd; }

int64_t dial_due(const dial *dial, int64_t now) {
    int64_t due = dial->attempt_count > 1 ? now + CONNECT_CHECK_INTERVAL : dial->attempts[0].deadline;
    return dial->next_address != NULL && dial->next_at < due ? dial->next_at : due;
}

void dial_end(dial *dial) {
    while (dial->attempt_count > 0) {
        close(dial->attempts[--dial->attempt_count].fd);
    }
    if (dial->addresses != NULL) {
        freeaddrinfo(dial->addresses);
    }
    dial->addresses = NULL;
    dial->next_address = NULL;
}

#include "ticketing/ticketing.h"

#include <stddef.h>

#include "failure.h"
#include "protocol.h"

/* The client has checked the key rule, so only the rights remain. */
#define KEY_REFUSED                                                                                                    \
    "the server refused the key: the rights of this client token do not cover it; check the application's prefixes "   \
    "in the server's rights file"

static const struct {
    const char *name;
    const char *text;
} STATUSES[] = {
    [TICKETING_OK] = {"Ok", "done"},
    [TICKETING_ERROR_INVALID_INPUT] = {"InvalidInput", "an argument is invalid; ticketing_options_error, "
                                                       "ticketing_acquire_problem or ticketing_hold_problem says why, "
                                                       "or ticketing_long_wait_problem for a long wait"},
    [TICKETING_ERROR_CLIENT_CAPACITY] =
        {"ClientCapacity", "too many calls are pending on this broker; wait for some to end or raise its limit "
                           "with ticketing_options_set_pending_max"},
    [TICKETING_ERROR_CANCELLED] = {"Cancelled", "the call was cancelled; the lock is not held"},
    [TICKETING_ERROR_CLOSED] =
        {"Closed", "the broker is closed, or belongs to the parent process of this fork; create a new one"},
    [TICKETING_ERROR_TIMEOUT] = {"Timeout",
                                 "timed out waiting for the lock; ticketing-server locks shows who holds the key"},
    [TICKETING_ERROR_BUSY] = {"Busy", "the server is at capacity; try again later or raise its limits"},
    [TICKETING_ERROR_NOT_CONNECTED] = {"NotConnected", "no server could be reached; ticketing_broker_failure says why"},
    [TICKETING_ERROR_UNAUTHORIZED] = {"Unauthorized",
                                      "the server refused the token, or none was given; check the token in the URL, "
                                      "and the fingerprint if the URL has one; " COLON_HINT},
    [TICKETING_ERROR_NO_LEADER] = {"NoLeader",
                                   "no server grants locks now: an operator may be draining the service, "
                                   "the cluster may have no leader, or old leases may have to end after a crash "
                                   "or a start without saved state; wait longer or try again; if it persists, "
                                   "ticketing-server status shows the cause, such as a failed disk"},
    [TICKETING_ERROR_REJECTED] = {"Rejected", "the server rejected the request's values; check the server's version"},
    [TICKETING_ERROR_INSUFFICIENT_LEASE] =
        {"InsufficientLease",
         "too little of the lease was left by the time this process could use the lock, as after a pause; "
         "retry, and ask for a longer lease if it happens again"},
    [TICKETING_ERROR_INDETERMINATE] = {"Indeterminate", "the acquire got no definite answer; do not enter the critical "
                                                        "section: the lock may be held until its lease ends"},
    [TICKETING_ERROR_RELEASE_UNCONFIRMED] =
        {"ReleaseUnconfirmed", "no answer to the release within 5 s; the lock ends with its lease at the latest"},
    [TICKETING_ERROR_RESOURCES] = {"Resources",
                                   "no memory, thread or file descriptor is available; free some and try again"},
    [TICKETING_ERROR_LEASE_ENDED] = {"LeaseEnded",
                                     "the lease ended before the work did, so another client may have held the key; "
                                     "if the work needs more time, ask for a longer lease or hold; "
                                     "if a long hold ended early, a renewal failed or an operator freed it, "
                                     "so look for the key in the server's log"},
    [TICKETING_ERROR_HOLD_REFUSED] = {"HoldRefused",
                                      "the server does not allow long holds; start it, or every node of a "
                                      "cluster, with --long-holds or TICKETING_LONG_HOLDS=true. "
                                      "If a single server has no state directory, drain it before you restart it, "
                                      "or a key can have two holders"},
    [TICKETING_NOT_HELD] = {"NotHeld", "the token holds no lock: the lock was released before, or its lease has ended"},
};

ticketing_status ticketing_kind(ticketing_status status) {
    return (ticketing_status)((unsigned)status & TICKETING_STATUS_MASK);
}

int ticketing_rejection_code(ticketing_status status) { return (int)((unsigned)status >> 8); }

int ticketing_is_retryable(ticketing_status status) {
    switch (ticketing_kind(status)) {
    case TICKETING_ERROR_TIMEOUT:
    case TICKETING_ERROR_BUSY:
    case TICKETING_ERROR_CLIENT_CAPACITY:
    case TICKETING_ERROR_NOT_CONNECTED:
    case TICKETING_ERROR_NO_LEADER:
    case TICKETING_ERROR_INSUFFICIENT_LEASE:
    case TICKETING_ERROR_INDETERMINATE:
        return 1;
    default:
        return 0;
    }
}

const char *ticketing_status_name(ticketing_status status) {
    size_t kind = ticketing_kind(status);
    return kind < sizeof STATUSES / sizeof *STATUSES ? STATUSES[kind].name : "Unknown";
}

const char *ticketing_strerror(ticketing_status status) {
    if (ticketing_rejection_code(status) == CODE_BAD_KEY) {
        return KEY_REFUSED;
    }
    size_t kind = ticketing_kind(status);
    return kind < sizeof STATUSES / sizeof *STATUSES ? STATUSES[kind].text : "unknown status";
}

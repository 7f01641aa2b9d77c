/* Tells the program when the lease of a ticket ends. */
#include "lease.h"

#include <stdlib.h>

#include "entry.h"
#include "loop.h"

struct lease_watch {
    completion completion;
    lease_watch *next;
    ticketing_ticket *ticket;
    timer timer;
    ticketing_lease_ended callback;
    void *context;
    ticketing_status status;
};

static void report(completion *completion) {
    lease_watch *watch = (lease_watch *)completion;
    watch->callback(watch->context, watch->status);
    free(watch);
}

static void end(lease_watch *watch, ticketing_status status) {
    lease_watch **link = &watch->ticket->watches;
    while (*link != watch) {
        link = &(*link)->next;
    }
    *link = watch->next;
    watch->status = status;
    broker_complete(watch->ticket->release.broker, &watch->completion);
}

static void look_again(lease_watch *watch, int64_t valid_before) {
    int64_t soon = clock_now() + SUSPENSION_INTERVAL;
    timer_arm(&watch->ticket->release.broker->timers, &watch->timer, valid_before < soon ? valid_before : soon);
}

static void timer_is_due(void *owner) {
    lease_watch *watch = owner;
    int64_t valid_before = ticket_valid_before(watch->ticket);
    if (watch->ticket->release.broker->is_closed) {
        end(watch, TICKETING_ERROR_CLOSED);
    } else if (clock_now() >= valid_before) {
        end(watch, TICKETING_ERROR_LEASE_ENDED);
    } else {
        look_again(watch, valid_before);
    }
}

void lease_shortened(ticketing_ticket *ticket) {
    for (lease_watch *watch = ticket->watches; watch != NULL; watch = watch->next) {
        look_again(watch, ticket_valid_before(ticket));
    }
}

void lease_forget(ticketing_ticket *ticket) {
    while (ticket->watches != NULL) {
        timer_disarm(&ticket->release.broker->timers, &ticket->watches->timer);
        end(ticket->watches, TICKETING_OK);
    }
}

ticketing_status ticketing_ticket_on_lease_end(ticketing_ticket *ticket, ticketing_lease_ended callback,
                                               void *context) {
    ticketing_broker *broker = ticket->release.broker;
    ticketing_status status = TICKETING_OK;
    if (callback == NULL) {
        return TICKETING_ERROR_INVALID_INPUT;
    }
    if (broker_is_inherited(broker)) {
        return TICKETING_ERROR_CLOSED;
    }
    lease_watch *watch = calloc(1, sizeof *watch);
    if (watch == NULL) {
        return TICKETING_ERROR_RESOURCES;
    }
    watch->completion.report = report;
    watch->ticket = ticket;
    watch->callback = callback;
    watch->context = context;
    timer_init(&watch->timer, timer_is_due, watch);
    entry entry;
    entry_begin(&entry, broker);
    if (ticket->is_over || ticket->release.is_running) {
        status = TICKETING_NOT_HELD;
    } else if (broker->is_closed) {
        status = TICKETING_ERROR_CLOSED;
    } else {
        watch->next = ticket->watches;
        ticket->watches = watch;
        look_again(watch, ticket_valid_before(ticket));
        loop_wake(broker);
    }
    entry_end(&entry);
    if (status != TICKETING_OK) {
        free(watch);
    }
    return status;
}

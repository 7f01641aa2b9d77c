/* A plug-in that contains the client and its own copy of OpenSSL. unload.c loads it. */
#include <ticketing/ticketing.h>

ticketing_status lock_once(void);

ticketing_status lock_once(void) {
    static const ticketing_acquire_options TIMES = {.wait_ms = 30000, .lease_seconds = 250};
    ticketing_broker *broker = NULL;
    ticketing_ticket *ticket = NULL;
    ticketing_status status = ticketing_broker_from_env(&broker, NULL, 0);
    if (status == TICKETING_OK) {
        status = ticketing_acquire(broker, "order-1234", &TIMES, &ticket);
    }
    ticketing_ticket_free(ticket);
    ticketing_broker_free(broker);
    return status;
}

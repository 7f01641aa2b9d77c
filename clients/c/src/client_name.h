/* Chooses the name under which operators see this client. BEHAVIOUR.md, "Client name". */
#ifndef TICKETING_CLIENT_NAME_H
#define TICKETING_CLIENT_NAME_H

#include "options.h"

/* If the program has set no name, gives the options that of TICKETING_CLIENT_NAME, or else the default. */
ticketing_status client_name_resolve(ticketing_options *options);
/* Writes host/pid/program, with the last part of the program's path. A text that is unknown is NULL or empty. */
void client_name_default(char name[CLIENT_NAME_SIZE_BYTES_MAX + 1], const char *host, long process_id,
                         const char *path);

#endif

/* Chooses the name under which operators see this client. BEHAVIOUR.md, "Client name". */
#ifndef TICKETING_CLIENT_NAME_H
#define TICKETING_CLIENT_NAME_H

#include "options.h"

/* Unless the program has set a client name, sets it from TICKETING_CLIENT_NAME, or else to the default. */
ticketing_status client_name_resolve(ticketing_options *options);
/* Writes host/pid/program, where program is the file name in `path`. A NULL or empty host or path becomes "-". */
void client_name_default(char name[CLIENT_NAME_SIZE_BYTES_MAX + 1], const char *host, long process_id,
                         const char *path);

#endif

#include "refusal.h"

#include <string.h>

#include "mutex.h"
#include "text.h"
#include "thread.h"
#include "token_file.h"

/* Moves the token from `found` to `options` if it is a different one, and returns whether it is. */
static bool replace_token(ticketing_options *options, ticketing_options *found) {
    if (found->token_size == options->token_size && memcmp(found->token, options->token, found->token_size) == 0) {
        return false;
    }

    text_free_secret(options->token, options->token_size);
    options->token = found->token;
    options->token_size = found->token_size;
    options->token_version++;
    found->token = NULL;
    return true;
}

static void *read_token(void *context) {
    ticketing_broker *broker = context;
    ticketing_options *found = token_file_reread(broker->token_path);

    broker_lock(broker);
    broker->is_refused = found == NULL || !replace_token(broker->options, found);
    broker->is_reading_token = false;
    broker_unlock(broker);

    ticketing_options_free(found);
    broker_release(broker);
    return NULL;
}

void refusal_handle(ticketing_broker *broker, const connection *refused) {
    /* Connections that are refused together share one read of the file, which may have finished already. */
    if (broker->is_reading_token || refused->token_version != broker->options->token_version) {
        return;
    }

    if (broker->token_path != NULL) {
        pthread_t thread;
        broker->is_reading_token = thread_start(&thread, read_token, broker_retain(broker));
        if (broker->is_reading_token) {
            pthread_detach(thread);
            return;
        }
        broker_release(broker);
    }
    broker->is_refused = 1;
}

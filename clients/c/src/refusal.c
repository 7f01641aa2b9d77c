#include "refusal.h"

#include <string.h>

#include "fork.h"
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
    return NULL;
}

void refusal_join(ticketing_broker *broker) {
    /* A forked child doesn't have its parent's threads. */
    if (broker->has_token_reader && !broker_is_inherited(broker)) {
        pthread_join(broker->token_reader, NULL);
    }
}

void refusal_handle(ticketing_broker *broker, const connection *refused) {
    /* Connections that are refused together share one read of the file, which may have finished already. */
    if (broker->is_reading_token || refused->token_version != broker->options->token_version) {
        return;
    }

    /* The previous reader is done with the file and the lock, so this doesn't wait for either. */
    refusal_join(broker);
    broker->has_token_reader = broker->token_path != NULL && thread_start(&broker->token_reader, read_token, broker);
    broker->is_reading_token = broker->has_token_reader;
    if (!broker->is_reading_token) {
        broker->is_refused = 1;
    }
}

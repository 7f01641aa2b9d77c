#include "client_name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/utsname.h>
#include <unistd.h>
#ifdef __linux__
#include <sys/auxv.h>
#endif

#include "keys.h"
#include "pasted.h"
#include "text.h"

#define OPTION "client name"
#define VARIABLE "TICKETING_CLIENT_NAME"

/* ---- A given name -------------------------------------------------------------------------------------------- */

static int is_utf8(const char *text) {
    for (size_t left = strlen(text); left > 0;) {
        size_t size = keys_utf8_sequence((const uint8_t *)text, left);
        if (size == 0) {
            return 0;
        }
        text += size;
        left -= size;
    }
    return 1;
}

/* Returns why a cleaned name is invalid, NULL if it is valid. */
static const char *problem_of(const char *name) {
    if (name[0] == 0) {
        return "it is empty";
    }
    if (strstr(name, "://") != NULL) {
        return "it looks like a URL, which may contain a token, and names are logged";
    }
    if (strlen(name) > CLIENT_NAME_SIZE_BYTES_MAX) {
        return "it is too long";
    }
    return is_utf8(name) ? NULL : "it is not valid UTF-8";
}

static ticketing_status refuse(ticketing_options *options, const char *setting, const char *problem) {
    return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                        "%s: %s; use a name of 1 to %u bytes, or off to send no name", setting, problem,
                        CLIENT_NAME_SIZE_BYTES_MAX);
}

static ticketing_status set_name(ticketing_options *options, const char *setting, const char *given) {
    char *copy = strdup(given);
    if (copy == NULL) {
        return options_no_memory(options);
    }

    const char *name = pasted_clean(copy);
    const char *problem = problem_of(name);
    if (problem == NULL) {
        snprintf(options->client_name, sizeof options->client_name, "%s", strcasecmp(name, "off") == 0 ? "" : name);
        options->is_client_name_given = 1;
    }

    text_free_secret(copy, strlen(given));
    return problem == NULL ? TICKETING_OK : refuse(options, setting, problem);
}

ticketing_status ticketing_options_set_client_name(ticketing_options *options, const char *name) {
    return name == NULL ? refuse(options, OPTION, "it is NULL") : set_name(options, OPTION, name);
}

/* ---- The default --------------------------------------------------------------------------------------------- */

static const char *program_path(void) {
#if defined(__linux__)
    /* Avoid argv[0], because programs overwrite it with a title that may contain their arguments. */
    return (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr): the number is an address. */
#elif defined(__APPLE__) || defined(__FreeBSD__) || defined(__NetBSD__) || defined(__OpenBSD__)
    return getprogname();
#else
    return NULL;
#endif
}

/*
 * Copies as many whole characters as fit into `size_max` bytes, adds a terminating zero, and returns the length.
 * Invalid UTF-8 bytes become question marks, because the server would otherwise ignore the whole name.
 */
static size_t write_part(char *target, size_t size_max, const char *part) {
    const char *text = part == NULL || part[0] == 0 ? "-" : part;
    size_t text_size = strlen(text);
    size_t at = 0;

    while (at < text_size && at < size_max) {
        size_t size = keys_utf8_sequence((const uint8_t *)text + at, text_size - at);
        if (size == 0) {
            target[at++] = '?';
        } else if (at + size <= size_max) {
            memcpy(target + at, text + at, size);
            at += size;
        } else {
            break;
        }
    }

    target[at] = 0;
    return at;
}

static_assert(CLIENT_NAME_HOST_SIZE_BYTES_MAX + sizeof "/-9223372036854775808/" <= CLIENT_NAME_SIZE_BYTES_MAX,
              "every process id fits behind the host");

void client_name_default(char name[CLIENT_NAME_SIZE_BYTES_MAX + 1], const char *host, long process_id,
                         const char *path) {
    const char *slash = path == NULL ? NULL : strrchr(path, '/');
    size_t size = write_part(name, CLIENT_NAME_HOST_SIZE_BYTES_MAX, host);
    size += (size_t)snprintf(name + size, CLIENT_NAME_SIZE_BYTES_MAX - size, "/%ld/", process_id);
    write_part(name + size, CLIENT_NAME_SIZE_BYTES_MAX - size, slash == NULL ? path : slash + 1);
}

ticketing_status client_name_resolve(ticketing_options *options) {
    if (options->is_client_name_given) {
        return TICKETING_OK;
    }

    const char *value = getenv(VARIABLE);
    if (value != NULL) {
        return set_name(options, VARIABLE, value);
    }

    struct utsname names;
    client_name_default(options->client_name, uname(&names) < 0 ? NULL : names.nodename, getpid(), program_path());
    return TICKETING_OK;
}

#include "ticketing/testing.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bounds.h"
#include "clock.h"
#include "thread.h"

#define PROGRAM "ticketing-server"
#define URL_PREFIX "TICKETING_URL="
/* How long to wait for the server to print its URL. */
#define START_TIME MS(30000)
/* How long the server gets to exit before it is killed. */
#define STOP_TIME MS(5000)
#define POLL_INTERVAL_MS 2
/* The buffer size for the server's first line of output, and for its standard error. */
#define OUTPUT_SIZE_BYTES_MAX 8192
#define ARGUMENT_COUNT_MAX 8

extern char **environ;

struct ticketing_test_server {
    /* The server's process id, or 0 if it isn't running. */
    pid_t process;
    /* The write end of the pipe to the server's standard input. It is open while the server is in `servers`. */
    int input;
    /* Temporary files for standard output and standard error. Pipes could fill up and block the server. */
    FILE *output;
    FILE *log;
    char line[OUTPUT_SIZE_BYTES_MAX];
    ticketing_broker **brokers;
    size_t broker_count;
    ticketing_test_server *next;
};

/*
 * The servers whose input pipe is open. A forked child closes its copies of these pipes, which would otherwise keep the
 * servers running after this process is killed.
 */
static ticketing_test_server *servers;
static pthread_mutex_t servers_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_once_t is_prepared = PTHREAD_ONCE_INIT;

static void lock_servers(void) { pthread_mutex_lock(&servers_lock); }

static void unlock_servers(void) { pthread_mutex_unlock(&servers_lock); }

static void begin_child(void) {
    int cancel_state = thread_defer_cancel();
    for (; servers != NULL; servers = servers->next) {
        close(servers->input);
    }
    unlock_servers();
    thread_restore_cancel(cancel_state);
}

static void prepare(void) { pthread_atfork(lock_servers, unlock_servers, begin_child); }

static void keep_from_children(int fd) { fcntl(fd, F_SETFD, FD_CLOEXEC); }

/* Creates the pipe for the server's standard input. Returns its read end, or -1 with errno set. */
static int open_input(ticketing_test_server *server) {
    int ends[2] = {-1, -1};
    pthread_once(&is_prepared, prepare);
    lock_servers();
    if (pipe(ends) == 0) {
        server->input = ends[1];
        keep_from_children(server->input);
        server->next = servers;
        servers = server;
    }
    unlock_servers();
    return ends[0];
}

static void close_input(ticketing_test_server *server) {
    lock_servers();
    for (ticketing_test_server **link = &servers; *link != NULL; link = &(*link)->next) {
        if (*link == server) {
            *link = server->next;
            close(server->input);
            break;
        }
    }
    unlock_servers();
}

/* Spawns the server process with its standard streams redirected. Returns 0 or an errno value. */
static int spawn(ticketing_test_server *server, char *const *arguments, int input) {
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    if (error != 0) {
        return error;
    }

    const int streams[] = {input, fileno(server->output), fileno(server->log)};
    for (int fd = 0; error == 0 && fd <= STDERR_FILENO; fd++) {
        keep_from_children(streams[fd]);
        error = posix_spawn_file_actions_adddup2(&actions, streams[fd], fd);
    }

    pid_t process = 0;
    if (error == 0) {
        error = posix_spawnp(&process, arguments[0], &actions, NULL, arguments, environ);
    }
    server->process = error == 0 ? process : 0;

    posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* Builds the command line and starts the server. Returns 0 or an errno value. */
static int run(ticketing_test_server *server, const char *program, unsigned node_count, unsigned flags) {
    char nodes[sizeof "4294967295"];
    snprintf(nodes, sizeof nodes, "%u", node_count);
    char *arguments[ARGUMENT_COUNT_MAX] = {(char *)program, "dev", "--stop-with-input"};
    size_t count = 3;
    if (node_count != 1) {
        arguments[count++] = "--nodes";
        arguments[count++] = nodes;
    }
    if (flags & TICKETING_TEST_TLS) {
        arguments[count++] = "--tls";
    }
    if (flags & TICKETING_TEST_LONG_HOLDS) {
        arguments[count++] = "--long-holds";
    }

    server->output = tmpfile();
    server->log = tmpfile();
    int input = server->output != NULL && server->log != NULL ? open_input(server) : -1;
    if (input < 0) {
        int error = errno;
        return error != 0 ? error : EIO;
    }

    int error = spawn(server, arguments, input);
    close(input);
    return error;
}

/* Whether the server has exited. Also true in a forked child, so that the child leaves its parent's server alone. */
static int has_ended(ticketing_test_server *server) {
    if (server->process != 0 && waitpid(server->process, NULL, WNOHANG) != 0) {
        server->process = 0;
    }
    return server->process == 0;
}

static void read_beginning(FILE *file, char text[OUTPUT_SIZE_BYTES_MAX]) {
    ssize_t size = pread(fileno(file), text, OUTPUT_SIZE_BYTES_MAX - 1, 0);
    text[size > 0 ? size : 0] = 0;
}

/* Waits for the server to print its URL. Returns NULL on success, or a static error message. */
static const char *wait_for_url(ticketing_test_server *server) {
    for (int64_t deadline = clock_now() + START_TIME; clock_now() < deadline; poll(NULL, 0, POLL_INTERVAL_MS)) {
        if (has_ended(server)) {
            return "ended before it was ready";
        }

        read_beginning(server->output, server->line);
        char *end = strchr(server->line, '\n');
        if (end != NULL) {
            *end = 0;
            int is_url = strncmp(server->line, URL_PREFIX, strlen(URL_PREFIX)) == 0;
            return is_url ? NULL : "did not print TICKETING_URL as its first line";
        }
    }
    return "was not ready within 30 s";
}

static void end_process(ticketing_test_server *server) {
    close_input(server);
    if (!has_ended(server)) {
        kill(server->process, SIGTERM);
    }

    /* This loop needs no further limit, because SIGKILL ends the process promptly. */
    for (int64_t deadline = clock_now() + STOP_TIME; !has_ended(server); poll(NULL, 0, POLL_INTERVAL_MS)) {
        if (clock_now() >= deadline) {
            kill(server->process, SIGKILL);
        }
    }
}

static ticketing_test_server *start(const char *program, unsigned node_count, unsigned flags, char *error,
                                    size_t size) {
    program = program == NULL ? PROGRAM : program;
    size = error == NULL ? 0 : size;

    ticketing_test_server *server = calloc(1, sizeof *server);
    if (server == NULL) {
        snprintf(error, size, "%s", ticketing_strerror(TICKETING_ERROR_RESOURCES));
        return NULL;
    }

    int number = run(server, program, node_count, flags);
    if (number != 0) {
        snprintf(error, size,
                 "cannot run %s: %s; install it with `cargo install --locked --path crates/server` in a clone of "
                 "Ticketing, or pass its path",
                 program, strerror(number));
    } else {
        const char *problem = wait_for_url(server);
        if (problem == NULL) {
            return server;
        }

        char log[OUTPUT_SIZE_BYTES_MAX];
        read_beginning(server->log, log);
        snprintf(error, size, "%s dev %s; its standard error:\n%s", program, problem, log);
    }

    ticketing_test_server_stop(server);
    return NULL;
}

ticketing_test_server *ticketing_test_server_start(const char *program, unsigned node_count, unsigned flags,
                                                   char *error, size_t size) {
    int cancel_state = thread_defer_cancel();
    ticketing_test_server *server = start(program, node_count, flags, error, size);
    thread_restore_cancel(cancel_state);
    return server;
}

const char *ticketing_test_server_url(const ticketing_test_server *server) { return server->line + strlen(URL_PREFIX); }

ticketing_broker *ticketing_test_server_broker(ticketing_test_server *server) {
    ticketing_broker **brokers = realloc(server->brokers, (server->broker_count + 1) * sizeof(ticketing_broker *));
    if (brokers == NULL) {
        return NULL;
    }
    server->brokers = brokers;
    if (ticketing_broker_from_url(ticketing_test_server_url(server), &brokers[server->broker_count], NULL, 0) !=
        TICKETING_OK) {
        return NULL;
    }
    return brokers[server->broker_count++];
}

void ticketing_test_server_stop(ticketing_test_server *server) {
    if (server == NULL) {
        return;
    }

    int cancel_state = thread_defer_cancel();
    for (size_t index = 0; index < server->broker_count; index++) {
        ticketing_broker_free(server->brokers[index]);
    }

    end_process(server);

    if (server->output != NULL) {
        fclose(server->output);
    }
    if (server->log != NULL) {
        fclose(server->log);
    }
    free(server->brokers);
    free(server);
    thread_restore_cancel(cancel_state);
}

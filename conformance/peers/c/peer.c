/* `SET NX` and a release script on hiredis, with a connection for each thread. Contract: conformance/DRIVER.md. */
#include <hiredis/hiredis.h>
#include <hiredis/hiredis_ssl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define CALLER_COUNT_MAX 16

static const char RELEASE[] =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";
static const struct timespec RETRY_PAUSE = {.tv_nsec = 1000000};

typedef struct caller {
    pthread_t thread;
    redisContext *redis;
    /* Its reply has the digest of the release script. */
    redisReply *script;
    int key;
    long *left;
    /* The time that each acquire took, or NULL. All callers share it. */
    long long *waits;
} caller;

static void require(int is_true, const char *what) {
    if (!is_true) {
        fprintf(stderr, "peer: expected %s\n", what);
        exit(1);
    }
}

static redisReply *checked(redisReply *reply) {
    require(reply != NULL && reply->type != REDIS_REPLY_ERROR, "a reply of Redis");
    return reply;
}

static long long now_nanoseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static int try_acquire(const caller *self, long owner) {
    redisReply *reply = checked(redisCommand(self->redis, "SET bench%d %ld NX PX 30000", self->key, owner));
    int is_held = reply->type != REDIS_REPLY_NIL;
    freeReplyObject(reply);
    return is_held;
}

static void *run(void *context) {
    const caller *self = context;
    long pair;
    while ((pair = __atomic_sub_fetch(self->left, 1, __ATOMIC_RELAXED)) >= 0) {
        long long asked = now_nanoseconds();
        while (!try_acquire(self, pair)) {
            nanosleep(&RETRY_PAUSE, NULL);
        }
        if (self->waits != NULL) {
            self->waits[pair] = now_nanoseconds() - asked;
        }
        redisReply *reply =
            checked(redisCommand(self->redis, "EVALSHA %s 1 bench%d %ld", self->script->str, self->key, pair));
        require(reply->integer == 1, "a held lock");
        freeReplyObject(reply);
    }
    return NULL;
}

int main(int argc, char **argv) {
    require(argc == 2 || argc == 3, "a port, and a CA file for TLS");
    redisSSLContext *tls = NULL;
    if (argc == 3) {
        tls = redisCreateSSLContext(argv[2], NULL, NULL, NULL, NULL, NULL);
        require(tls != NULL, "a CA file");
    }
    static caller callers[CALLER_COUNT_MAX];
    for (caller *each = callers; each < callers + CALLER_COUNT_MAX; each++) {
        each->redis = redisConnect("127.0.0.1", atoi(argv[1]));
        require(each->redis != NULL && each->redis->err == 0, "a connection");
        require(tls == NULL || redisInitiateSSLWithContext(each->redis, tls) == REDIS_OK, "a TLS handshake");
        each->script = checked(redisCommand(each->redis, "SCRIPT LOAD %s", RELEASE));
    }
    char tag[64];
    char keys[8];
    int count;
    long left;
    while (scanf(" pairs %63s %d %ld %7s", tag, &count, &left, keys) == 4) {
        require(count <= CALLER_COUNT_MAX, "fewer callers");
        size_t wait_count = strcmp(keys, "shared") == 0 ? (size_t)left : 0;
        long long *waits = wait_count == 0 ? NULL : calloc(wait_count, sizeof *waits);
        long long began = now_nanoseconds();
        for (int index = 0; index < count; index++) {
            callers[index].key = waits == NULL ? index : 0;
            callers[index].left = &left;
            callers[index].waits = waits;
            require(pthread_create(&callers[index].thread, NULL, run, &callers[index]) == 0, "a thread");
        }
        for (int index = 0; index < count; index++) {
            pthread_join(callers[index].thread, NULL);
        }
        printf("%s nanoseconds=%lld waits=", tag, now_nanoseconds() - began);
        for (size_t index = 0; index < wait_count; index++) {
            printf("%s%lld", index == 0 ? "" : ",", waits[index]);
        }
        printf("\n");
        fflush(stdout);
        free(waits);
    }
    return 0;
}

/*
 * A thread uses the plug-in at the path PLUG_IN, unloads it and ends. The system then calls the destructors that the
 * plug-in's OpenSSL has registered for that thread. TICKETING_URL names a server with TLS.
 */
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <ticketing/ticketing.h>

/* Returns what has failed, or NULL. */
static void *use_and_unload(void *path) {
    void *plug_in = dlopen(path, RTLD_LAZY);
    if (plug_in == NULL) {
        return "the plug-in cannot be loaded";
    }
    ticketing_status (*lock_once)(void) = (ticketing_status (*)(void))dlsym(plug_in, "lock_once");
    if (lock_once() != TICKETING_OK) {
        return "the plug-in got no lock";
    }
    return dlclose(plug_in) == 0 ? NULL : "the plug-in cannot be unloaded";
}

/* This test does without cmocka, whose signal handler would hide a crash in another thread. */
int main(void) {
    for (int round = 0; round < 2; round++) {
        pthread_t thread;
        void *failure = "no thread can be started";
        if (pthread_create(&thread, NULL, use_and_unload, PLUG_IN) == 0) {
            pthread_join(thread, &failure);
        }
        if (failure != NULL) {
            (void)fprintf(stderr, "%s\n", (const char *)failure);
            return EXIT_FAILURE;
        }
    }
    return EXIT_SUCCESS;
}

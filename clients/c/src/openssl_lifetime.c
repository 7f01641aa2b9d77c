#include "openssl_lifetime.h"

#include <dlfcn.h>
#include <openssl/crypto.h>

#ifdef OPENSSL_INIT_NO_ATEXIT

/* Keeps dlclose from unloading OpenSSL, whose thread destructors stay registered when its clean-up is disabled. */
static void pin_shared_object(void) {
    Dl_info object;
    /* Locate OpenSSL by its version string, because a function's address could be a stub in another object. */
    if (dladdr(OpenSSL_version(OPENSSL_VERSION), &object) != 0 &&
        dlopen(object.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE) == NULL) {
        /* OpenSSL is linked into the executable, which is never unloaded. Clear the error that dlopen left. */
        (void)dlerror();
    }
}

/*
 * Uses a flag, because pthread_once could deadlock: a plug-in's constructor could wait in pthread_once while holding
 * the dynamic loader's lock, which the initializing thread needs for dlopen.
 */
void openssl_lifetime_extend(void) {
    static int is_extended;
    if (!__atomic_load_n(&is_extended, __ATOMIC_ACQUIRE)) {
        OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
        pin_shared_object();
        __atomic_store_n(&is_extended, 1, __ATOMIC_RELEASE);
    }
}

#else

void openssl_lifetime_extend(void) {}

#endif

#include "openssl_lifetime.h"

#include <dlfcn.h>
#include <openssl/crypto.h>

#ifdef OPENSSL_INIT_NO_ATEXIT

/* Without its clean-up, OpenSSL leaves thread destructors behind, so dlclose must not unload their code. */
static void pin_shared_object(void) {
    Dl_info object;
    /* The version text lies in the object that contains OpenSSL. A function's address could be a stub in another. */
    if (dladdr(OpenSSL_version(OPENSSL_VERSION), &object) != 0 &&
        dlopen(object.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE) == NULL) {
        /* OpenSSL is part of the executable, which is never unloaded. The program should not find our error. */
        (void)dlerror();
    }
}

/* pthread_once could deadlock here: a plug-in's constructor would wait for it while holding the loader's lock. */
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

/* Keeps OpenSSL usable until the process is gone, because a broker may still be open while the program exits. */
#ifndef TICKETING_OPENSSL_LIFETIME_H
#define TICKETING_OPENSSL_LIFETIME_H

/*
 * Call this before a broker uses OpenSSL, which decides at its first use whether to clean up at exit. A call when the
 * library is loaded would be too early, because the program could not set OpenSSL's allocator afterwards.
 */
void openssl_lifetime_extend(void);

#endif

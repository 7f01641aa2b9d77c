/* TLS on memory buffers. It does not use the socket, so it cannot raise SIGPIPE. */
#ifndef TICKETING_TLS_H
#define TICKETING_TLS_H

#include <openssl/ssl.h>

#include "buffer.h"
#include "options.h"

typedef struct tls {
    SSL *ssl;
    /* Owned by ssl: bytes from the socket and bytes for it. */
    BIO *incoming;
    BIO *outgoing;
} tls;

/* Creates the context for all connections of a broker. Returns NULL on failure and sets the options' error. */
SSL_CTX *tls_context_new(ticketing_options *options);
/* Returns 0 on failure. The certificate must contain `name`. */
int tls_start(tls *tls, SSL_CTX *context, const char *name, int verify);
void tls_end(tls *tls);
/* Continues the handshake. Returns 1 when it is complete, 0 if more bytes are needed, -1 if it failed. */
int tls_handshake(tls *tls);
/* Returns why the handshake failed. The string is static, or is written to `text`. */
const char *tls_failure(const tls *tls, int has_ca_file, char *text, size_t size);
/* Takes bytes from the socket. Returns 0 if out of memory. */
int tls_feed(tls *tls, const uint8_t *bytes, size_t size);
/* Appends decrypted bytes. Returns 1 if the connection is open, 0 if the peer has closed it, -1 if it failed. */
int tls_read(tls *tls, buffer *into);
/* Whether this thread has errors in OpenSSL's queue. They are the program's, and tls_write may discard them. */
int tls_thread_has_errors(void);
/* Encrypts bytes. Returns 0 on failure, and leaves no error in the thread's queue. */
int tls_write(tls *tls, const uint8_t *bytes, size_t size);
/* Moves encrypted bytes to the buffer for the socket. Returns 0 if out of memory. */
int tls_drain(tls *tls, buffer *into);

#endif

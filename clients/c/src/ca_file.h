/* Reads a PEM file of CA certificates, tolerating comments, byte order marks and UTF-16. */
#ifndef TICKETING_CA_FILE_H
#define TICKETING_CA_FILE_H

#include <openssl/x509_vfy.h>

/* Adds the file's certificates to the store. Returns NULL on success, or a static error message. */
const char *ca_file_load(X509_STORE *store, const char *path);

#endif

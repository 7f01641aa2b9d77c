/* Reads a small file whole. */
#ifndef TICKETING_FILE_H
#define TICKETING_FILE_H

#include "buffer.h"

/*
 * Appends the file to `content`. Stops once it has more than `size_max` bytes, which the caller has to check. Returns
 * why the file cannot be read, otherwise NULL. The string is static.
 */
const char *file_read(const char *path, size_t size_max, buffer *content);

#endif

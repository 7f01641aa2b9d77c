/* Keeps a private key out of error messages when it was passed in place of a path. */
#ifndef TICKETING_SHOWN_PATH_H
#define TICKETING_SHOWN_PATH_H

/* Returns the path, or a static placeholder if the path doesn't exist and looks like PEM text. */
const char *shown_path(const char *path);

#endif

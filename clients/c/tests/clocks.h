/* Moves the clocks of a test that is linked with --wrap=clock_gettime. */
#ifndef TICKETING_TEST_CLOCKS_H
#define TICKETING_TEST_CLOCKS_H

#include "peers.h"

/* Advances both clocks. */
void skip_time(pair *pair, int64_t time);
/* Advances both clocks while the caller holds the broker's lock, which pauses the broker's thread. */
void skip_time_locked(pair *pair, int64_t time);
/* Sets what is added to the wall clock alone. */
void suspend(int64_t time);
int reset_clocks(void **state);

#endif

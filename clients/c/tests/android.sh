#!/usr/bin/env bash
# Checks that the code for Android doesn't use thread cancellation, which Android's C library lacks.
set -euo pipefail
cd "$(dirname "$0")/.."
header="$(mktemp)"
trap 'rm "$header"' EXIT

cat >"$header" <<'C'
#include <pthread.h>
#undef PTHREAD_CANCEL_DISABLE
#undef PTHREAD_CANCEL_ENABLE
#pragma GCC poison PTHREAD_CANCEL_DISABLE PTHREAD_CANCEL_ENABLE
#pragma GCC poison pthread_cancel pthread_setcancelstate pthread_setcanceltype pthread_testcancel
C
grep --files-with-matches --ignore-case 'thread_[a-z_]*cancel' src/*.[ch] |
  xargs cc -std=c23 -fsyntax-only -Wall -Wextra -Werror -D_GNU_SOURCE -D__ANDROID__ -Iinclude -include "$header"

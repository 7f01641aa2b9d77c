#!/usr/bin/env bash
# Lints the Ruby client, tests it with the oldest and the newest Ruby, and checks that released programs still work with it.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
export PATH="$PROGRAMS:$PATH"
.ci/install/ruby.sh
. clients/ruby/scripts/env.sh
cd clients/ruby

scripts/public-api.sh
rake gem rubocop rbs frameworks

# The tests mostly wait, so both versions run them at the same time. The newest one's output comes last.
log=$(mktemp)
trap 'wait; cat "$log"; rm "$log"' EXIT
"$CI_TOOLS/ruby/newest/bin/rake" test >"$log" 2>&1 &
rake test
wait $!

../../tests/compatibility/released_examples.py . README.md

#!/usr/bin/env bash
# Lints and tests the Ruby client, and checks that released programs still work with it.
set -euo pipefail
cd "$(dirname "$0")/../.."
. .ci/lib/programs.sh
export PATH="$PROGRAMS:$PATH"
cd clients/ruby
../../.ci/install/ruby.sh
export RUBYLIB="${CI_TOOLS:-$PWD/../../target/ci-tools}/timecop/lib"

scripts/public-api.sh
rake gem rubocop rbs test frameworks
../../tests/compatibility/released_examples.py . README.md

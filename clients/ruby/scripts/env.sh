# shellcheck shell=bash
# Source this file to use the Ruby and the gems that .ci/install/ruby.sh has installed. Without them, it changes nothing.
CI_TOOLS="${CI_TOOLS:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)/target/ci-tools}"
if [ -e "$CI_TOOLS/ruby/gems/complete" ]; then
  # The last colon adds Ruby's own gems. Debian 13's build of nio4r needs a newer C library than Debian 12 has.
  export PATH="$CI_TOOLS/bin:$CI_TOOLS/ruby/gems/bin:$PATH" GEM_PATH="$CI_TOOLS/ruby/gems:" NIO4R_PURE=true
fi

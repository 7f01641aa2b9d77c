#!/usr/bin/env bash
# Installs Ruby, and the tools and frameworks for the Ruby client's checks.
set -euo pipefail

is_installed() {
  hash openssl puma rake redis-server rubocop ruby sidekiq && ruby -e '%w[bundler minitest rbs].each { |name| require name }'
}

if ! is_installed 2>/dev/null; then
  apt-get update -qq
  apt-get install -y -qq openssl puma rake redis-server rubocop ruby ruby-minitest ruby-sidekiq
  # RBS comes with Ruby, but some builds of Ruby leave out its native part.
  is_installed || { echo "error: the first ruby on PATH lacks a gem; use Debian's, or install the gem" >&2; exit 1; }
fi

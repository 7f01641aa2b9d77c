# Runs .ci/run and the tests on macOS and Windows for each change, and .ci/nightly once a day or on request.
# The scripts contain all checks.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # Reports a formatting error or a broken link within minutes. The other jobs don't wait for it.
  static:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    # The same image as the full run, so that both use the same linters.
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          # The `shell` check uses the history to find the new scripts.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Let root use the checkout of the runner's user
        run: git config --global --add safe.directory '*'
      - run: .ci/run --static

  checks:
    strategy:
      fail-fast: false
      matrix:
        command: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request') && '[".ci/run"]'
          || '[".ci/nightly --builds", ".ci/nightly --server", ".ci/nightly --clients"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.command == '.ci/run' && 90 || 360 }}
    container:
      image: rust:1-bookworm
      # Some tests create namespaces and mounts.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
          # The released commits are built and compared.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-node@v7
        with:
          node-version: "26"
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: "25"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Let root use the checkout of the runner's user
        run: git config --global --add safe.directory '*'
      - name: Keep Maven's files in the runner's HOME, which Java ignores
        run: mkdir -p ~/.m2 && ln -s ~/.m2 ~root/.m2
      - run: .ci/hosted/toolchains.sh
      # Only downloads are cached. The checks build in a clean clone, as a user would.
      - uses: actions/cache@v6
        with:
          path: |
            /usr/local/cargo/registry/cache
            ~/.cache/pip
            ~/.npm
            ~/go/pkg/mod/cache/download
          key: downloads-${{ hashFiles('.ci/install/*', '**/Cargo.lock', '**/go.sum', '**/package-lock.json') }}
          restore-keys: downloads-
      - run: ${{ matrix.command }}

  platforms:
    strategy:
      fail-fast: false
      matrix:
        system: [macos-15, windows-2025]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - run: .ci/hosted/platform.sh

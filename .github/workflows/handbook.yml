# Publishes the handbook as the repository's pages, with each release or on request. See packaging/RELEASING.md.
# This workflow has not run on a host yet.
name: Handbook

on:
  release:
    types: [released]
  workflow_dispatch:

permissions:
  contents: read

concurrency: handbook

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/checks/book.sh
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/book

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      id-token: write
      pages: write
    environment: github-pages
    steps:
      - uses: actions/deploy-pages@v5

# Makes and tries the packages for a tag, and attaches them to a draft of the release. See packaging/RELEASING.md.
# A manual run is a rehearsal: it makes and tries the packages, but creates no draft.
# This workflow has not run on a host yet.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      image: rust:1-bookworm
      # The trials create namespaces and mounts.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v7
        with:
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
      - name: Check that the tag has the version of packaging/project.toml
        if: github.ref_type == 'tag'
        run: grep --fixed-strings --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" packaging/project.toml
      - run: .ci/checks/packages.sh
      - run: .ci/checks/hosts.sh target/packages
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: target/packages
          if-no-files-found: error

  # Only this job may write, and it runs no code of the project or its dependencies.
  draft:
    needs: packages
    # A manual run can be started on a tag too, so check the event instead of the ref.
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Ticketing ${GITHUB_REF_NAME#v}" --notes "See CHANGELOG.md." ./*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

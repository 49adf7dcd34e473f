name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

env:
  SWIFT_RAFT_STRICT: "1"

jobs:
  linux:
    runs-on: ubuntu-24.04
    container:
      image: swift:6.3.1-bookworm
      # Without an init process nothing reaps orphans, and tests take the zombies for running servers.
      options: --init
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility checks build the last release from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

  service-traits:
    runs-on: ubuntu-24.04
    container:
      image: swift:6.3.1-bookworm
      options: --init
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - run: swift test --traits ServiceLifecycle,SwiftLog,SwiftMetrics --filter RaftServiceTests

  macos:
    runs-on: macos-26
    timeout-minutes: 60
    env:
      # Xcode's compiler is not the pinned one, and may have other warnings.
      SWIFT_RAFT_STRICT: "0"
    steps:
      - uses: actions/checkout@v5
      - run: swift --version
      - run: swift run raft-kv demo
      - run: swift test

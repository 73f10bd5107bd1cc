name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120 # a run without the cache also compiles the linter, librdkafka and rclone
    # The script expects Debian and root. Its power cuts mount loop devices.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the linter compares with the first release
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"

      # Debian 12 has Node 18, which is too old for the JavaScript example.
      - uses: actions/setup-node@v6
        with:
          node-version: 20

      # Each tool has a folder that is named for its version, so an older cache is a good start.
      - uses: actions/cache@v5
        with:
          path: ~/.cache/sekali
          key: tools-${{ hashFiles('.ci/lint', 'compat/node/package*', 'compat/tier/server.sh', '**/requirements.txt') }}
          restore-keys: tools-

      - run: bash .ci/run

name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    name: ${{ matrix.steps }}
    strategy:
      fail-fast: false
      matrix:
        # A line is a job. `make check` fails unless each step of .ci/run is in exactly one.
        steps:
          - build docs-site lint
          - test
          - sweeps
          - race-broker
          - race-logs
          - sim
          - cross
          - portable install fuzz-smoke
          - cases cluster cluster-damage mistakes
          - compat examples mirror tier

    runs-on: ubuntu-24.04
    timeout-minutes: 60 # a job without its cache also compiles the linter, or librdkafka and rclone
    # The script expects Debian and root. Its power cuts mount loop devices.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the linter compares with the first release
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"

      # The Java, Maven, Node.js and Python of Debian 12 are too old, and setup-python has no builds for Debian.
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: astral-sh/setup-uv@v7
        with:
          enable-cache: false
      - run: uv python install 3.15 && dirname "$(uv python find --managed-python 3.15)" >>"$GITHUB_PATH"

      # Each tool has a folder that is named for its version, so an older cache is a good start.
      - uses: actions/cache@v5
        with:
          path: ~/.cache/sekali
          key: tools-${{ matrix.steps }}-${{ hashFiles('.ci/*', 'compat/node/package*', 'compat/tier/server.sh', '**/requirements.txt') }}
          restore-keys: tools-${{ matrix.steps }}-

      # Jobs compile with different flags, so each has a cache of its own. It is made anew when Go or a library changes,
      # since one that took the builds of every commit would soon push the others out.
      - id: go
        run: for name in GOVERSION GOCACHE GOMODCACHE; do echo "$name=$(go env $name)"; done >>"$GITHUB_OUTPUT"
      - uses: actions/cache@v5
        with:
          path: |
            ${{ steps.go.outputs.GOCACHE }}
            ${{ steps.go.outputs.GOMODCACHE }}
          key: ${{ steps.go.outputs.GOVERSION }}-${{ matrix.steps }}-${{ hashFiles('**/go.sum', 'Makefile') }}

      - run: bash .ci/run ${{ matrix.steps }}

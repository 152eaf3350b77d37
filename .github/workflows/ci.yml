name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests install an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      # Every shard has the same unit tests, so only one measures their coverage. Together the
      # shards have every test, so none adds those of the changed components.
      - name: npm test, npm run check and the slow tests
        run: .ci/run --shard ${{ matrix.shard }} --since HEAD ${{ matrix.shard == 1 && '--coverage' || '' }}

  smoke:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        os: [macos-15, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npx --no-install naru demo failover
      - run: npm test

  smoke-windows:
    runs-on: windows-2025
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: The checkout has no CRLF
        run: if git ls-files --eol | grep w/crlf; then exit 1; fi
      - run: npm ci
      - name: Brokers refuse to start
        run: |
          refuses() { ! "$@" > output.log 2>&1 && grep 'use WSL 2, or Docker' output.log; }
          refuses npm start
          refuses npm test
          refuses npx --no-install naru dev
          refuses npx --no-install naru start
          refuses node --eval "import('@naru/testing').then((testing) => testing.startCluster())"
      # The runner cannot start Linux containers, so there is no broker to connect to.
      - name: The client's unit tests
        run: npx --no-install vitest run --project unit packages/sdk/client packages/common/records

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
        shard: [1, 2, 3]
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests install an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      # Every shard has the same unit tests, so only one measures their coverage.
      - name: npm test, npm run check and the slow tests
        run: .ci/run --shard ${{ matrix.shard }} ${{ matrix.shard == 1 && '--coverage' || '' }}

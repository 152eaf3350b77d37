name: Nightly

on:
  schedule:
    - cron: '23 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  extended:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests install an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: npm test, npm run check and the extended tests
        run: .ci/run --shard ${{ matrix.shard }}
        env:
          NARU_EXTENDED: 1

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/install
      - run: npm run soak -- --minutes 180
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: soak-logs
          path: /tmp/naru-soak-*/**/*.log

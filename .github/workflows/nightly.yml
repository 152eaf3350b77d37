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
        shard: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests install an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      # Power cuts, gray failures and the disk tests need root, and the first also XFS.
      - run: sudo apt-get update && sudo apt-get install -y xfsprogs
      - name: npm test, npm run check and the extended tests
        shell: bash
        run: |
          sudo --preserve-env env "PATH=$PATH" NARU_EXTENDED=1 \
            .ci/run --shard ${{ matrix.shard }} --since HEAD | tee "$RUNNER_TEMP/output.log"
      - name: No test was skipped for want of a privilege
        run: if grep -E '^skipped:.test/faults/(gray|power)/' "$RUNNER_TEMP/output.log"; then exit 1; fi

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/install
      - run: npm run soak -- --minutes 180
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: soak-logs
          path: /tmp/naru-soak-*/**/*.log

  # Builds a release with its images for both architectures, and publishes nothing.
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: docker/setup-qemu-action@v4
        with:
          platforms: arm64
      - run: npm run release -- 999.0.0
      - name: Each image runs
        run: |
          for arch in amd64 arm64; do
            docker run --rm --platform "linux/$arch" "naru:999.0.0-$arch" version
            docker run --rm --platform "linux/$arch" "naru-dev:999.0.0-$arch" naru version
          done

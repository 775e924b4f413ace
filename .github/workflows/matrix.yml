# Weekly tests that are too slow for every change: other Debian releases, thread-safe PHP, failovers and fuzzing.
name: Matrix

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ./dev ${{ matrix.command }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:12
      # ./dev matrix creates root file systems and namespaces.
      options: --init --shm-size=2g --privileged
    strategy:
      fail-fast: false
      matrix:
        command: [matrix routes, matrix bookworm, matrix trixie, matrix zts, matrix spaces, matrix readme, matrix servers, matrix interpreters, matrix symfony, matrix posix, matrix musl, matrix cross, matrix arm64, failover, tsan, fuzz]
    steps:
      - name: Install git, which the checkout and the packaging tests need
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
      - name: Limit address randomization to what GCC 12's sanitizers support
        run: echo 28 >/proc/sys/vm/mmap_rnd_bits
      - run: ./dev ${{ matrix.command }}

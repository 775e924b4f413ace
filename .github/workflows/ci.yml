# Runs the checks of .ci/run in parallel, with one job per store. ./dev installs the Debian packages that each command needs.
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

jobs:
  actionlint:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: docker://rhysd/actionlint:1.7.7

  ruff:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: micromamba create --yes --prefix "$RUNNER_TEMP/ruff" --override-channels --channel conda-forge ruff
      - run: '"$RUNNER_TEMP/ruff/bin/ruff" check'

  check:
    name: ${{ matrix.store || matrix.command }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
      # The tests create orphaned processes, which need an init process to reap them.
      options: --init
    strategy:
      fail-fast: false
      matrix:
        include:
          - store: sqlite
          - store: redis
          - store: postgres
          - store: mariadb
          - command: test frameworks docs examples unit tools fuzz dashboard package
          - command: lint
          - command: costs
          - command: asan unit
          - command: asan --fast server contract integration
          - command: tsan --fast server
    env:
      JOBQUEUE_TEST_STORES: ${{ matrix.store }}
      STORE_TESTS: test faults compatibility contract phpt interop laravel symfony integration python cli server fpm
    steps:
      - name: Install git, which the checkout and the packaging tests need
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
      - if: contains(matrix.command, 'frameworks')
        uses: mamba-org/setup-micromamba@v2
      - run: ./dev ${{ matrix.command || env.STORE_TESTS }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ strategy.job-index }}
          path: build/**/*.log

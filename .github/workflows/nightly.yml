# Runs the slow checks every night. release.yml also runs them before it publishes anything.
name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: debian:12
      # The tests create orphaned processes, which need an init process to reap them.
      options: --init
    steps:
      - name: Install git, which the checkout and the packaging tests need
        run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - run: ./dev check
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: check-logs
          path: build/**/*.log

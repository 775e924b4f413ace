#!/usr/bin/env bats
# Runs the Playwright tests of this directory. They are copied into the build directory first, which keeps
# node_modules and the screenshots of failed tests out of the source tree.

load ../../helpers

@test "the dashboard works in Chromium" {
    local copy=$BUILD/browser-tests
    mkdir -p "$copy"
    cd "$copy"
    rm -rf ./*.ts support
    cp -R "$BATS_TEST_DIRNAME/." .
    if ! cmp -s package-lock.json node_modules/.installed; then
        npm ci --include=dev --ignore-scripts --no-audit --no-fund
        cp package-lock.json node_modules/.installed
    fi
    JOBQ_SRCDIR=$ROOT node_modules/.bin/playwright test --grep="${JOBQUEUE_TEST_ONLY:-.}" 3>&-
}

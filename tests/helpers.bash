# SPDX-License-Identifier: MIT
# Variables and assertions for the bats tests of the tools, the packages and the examples.
# shellcheck shell=bash disable=SC2034,SC2154 # the tests use the variables; bats sets $output
bats_require_minimum_version 1.5.0

ROOT=$(cd "${BASH_SOURCE[0]%/*}/.." && pwd)
BUILD=${JOBQUEUE_BUILD:-$ROOT/build}
PHP=$(command -v "${TEST_PHP_EXECUTABLE:-php}")
PHP_CONFIG=$(command -v "${PHP_CONFIG:-php-config}")
PHPIZE=$(command -v "${PHPIZE:-phpize}")
PYTHON=${PYTHON:-/usr/bin/python3}
EXTENSION=${JOBQUEUE_EXTENSION:-$BUILD/php-ext/modules/jobqueue.so}
PYTHON_PACKAGE=${JOBQUEUE_PYTHONPATH:-$BUILD/python-ext/lib}
VERSION=$(sed -n 's/^#define JOBQ_VERSION "\(.*\)"/\1/p' "$ROOT/libjobqueue/include/jobqueue/version.h")
# A temporary directory that the tests of one file share.
SHARED=$BATS_FILE_TMPDIR

# output_matches REGEX: asserts that a line printed by the last `run` matches the extended regular expression.
output_matches() {
    grep -qE -- "$1" <<<"$output" || {
        printf 'no line matches /%s/ in:\n%s\n' "$1" "$(tail -n 40 <<<"$output")"
        return 1
    }
}

# retry_until COMMAND...: repeats the command until it succeeds, for up to 90 seconds.
retry_until() {
    for _ in $(seq 900); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.1
    done
    echo "timed out waiting for: $*"
    return 1
}

# write_script PATH LINE...: creates an executable shell script.
write_script() {
    mkdir -p "${1%/*}"
    printf '%s\n' '#!/bin/sh' "${@:2}" >"$1"
    chmod +x "$1"
}

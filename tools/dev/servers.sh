# SPDX-License-Identifier: MIT
# Manages private servers (tools/server) for test runs and for ./dev up. The latter keep running until ./dev down.
# shellcheck shell=bash

SERVERS='redis postgres mariadb'

# Each server's directory is recorded in build/up/NAME.
servers_up() {
    local name folder
    # shellcheck disable=SC2086 # word splitting is intended
    [ $# -gt 0 ] || set -- $SERVERS
    mkdir -p "$ROOT/build/up"
    for name; do
        folder=$(cat "$ROOT/build/up/$name" 2>/dev/null || true)
        if [ -z "$folder" ] || [ ! -e "$folder/kind" ]; then
            folder=$(mktemp -d)
            echo "$folder" >"$ROOT/build/up/$name"
            "$ROOT/tools/server" start "$name" "$folder" --owner none >/dev/null
        else
            "$ROOT/tools/server" ensure "$folder"
        fi
        say "$name $(cat "$folder/dsn")"
    done
}

servers_down() {
    local name folder
    # shellcheck disable=SC2086 # word splitting is intended
    [ $# -gt 0 ] || set -- $SERVERS
    for name; do
        folder=$(cat "$ROOT/build/up/$name" 2>/dev/null || true)
        rm -f "$ROOT/build/up/$name"
        [ -z "$folder" ] || [ ! -e "$folder/kind" ] || "$ROOT/tools/server" remove "$folder"
    done
}

# All suites share one server per built driver. The servers stop when this process exits for any reason.
declare -A SERVER_OF=([redis]=redis [pgsql]=postgres [mysql]=mariadb)
TEST_SERVERS=()

servers_for_tests() {
    local driver name folder dsn
    trap remove_test_servers EXIT
    for driver in $(built_drivers); do
        name=${SERVER_OF[$driver]:-}
        [ -n "$name" ] || continue
        # The caller may provide a running server, such as one from ./dev up.
        [ -z "$(printenv "JOBQUEUE_TEST_${name^^}")" ] || continue
        folder=$(mktemp -d)
        dsn=$("$ROOT/tools/server" start "$name" "$folder" --owner $$) || die "$name does not start"
        TEST_SERVERS+=("$folder")
        export "JOBQUEUE_TEST_${name^^}=$dsn"
    done
}

descendants() {
    local child
    for child in $(pgrep -P "$1"); do
        descendants "$child"
        echo "$child"
    done
}

# Also terminates any suite that is still running.
remove_test_servers() {
    local folder
    # shellcheck disable=SC2046 # word splitting is intended
    kill $(descendants $$) 2>/dev/null || true
    for folder in "${TEST_SERVERS[@]}"; do "$ROOT/tools/server" remove "$folder" || true; done
}

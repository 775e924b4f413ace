# SPDX-License-Identifier: MIT
# Manages private servers (tools/server) for test runs and for ./dev up. The latter keep running until ./dev down.
# shellcheck shell=bash

SERVERS='redis postgres mariadb'

# Each server's directory is recorded in build/up/NAME.
servers_up() {
    local name directory
    # shellcheck disable=SC2086 # word splitting is intended
    [ $# -gt 0 ] || set -- $SERVERS
    mkdir -p "$ROOT/build/up"
    for name; do
        directory=$(cat "$ROOT/build/up/$name" 2>/dev/null || true)
        if [ -z "$directory" ] || [ ! -e "$directory/kind" ]; then
            directory=$(mktemp -d)
            echo "$directory" >"$ROOT/build/up/$name"
            "$ROOT/tools/server" start "$name" "$directory" --owner none >/dev/null
        else
            "$ROOT/tools/server" ensure "$directory"
        fi
        say "$name $(cat "$directory/dsn")"
    done
}

servers_down() {
    local name directory
    # shellcheck disable=SC2086 # word splitting is intended
    [ $# -gt 0 ] || set -- $SERVERS
    for name; do
        directory=$(cat "$ROOT/build/up/$name" 2>/dev/null || true)
        rm -f "$ROOT/build/up/$name"
        [ -z "$directory" ] || [ ! -e "$directory/kind" ] || "$ROOT/tools/server" remove "$directory"
    done
}

# All suites share one server per built driver. The servers stop when this process exits for any reason.
declare -A SERVER_OF=([redis]=redis [pgsql]=postgres [mysql]=mariadb)
TEST_SERVERS=()

servers_for_tests() {
    local driver name directory dsn
    trap remove_test_servers EXIT
    for driver in $(built_drivers); do
        name=${SERVER_OF[$driver]:-}
        [ -n "$name" ] || continue
        # The caller may provide a running server, such as one from ./dev up.
        [ -z "$(printenv "JOBQUEUE_TEST_${name^^}")" ] || continue
        directory=$(mktemp -d)
        dsn=$("$ROOT/tools/server" start "$name" "$directory" --owner $$) || die "cannot start $name"
        TEST_SERVERS+=("$directory")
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
    local directory shell=$BASHPID   # with $$, a subshell would terminate itself
    # shellcheck disable=SC2046 # word splitting is intended
    kill $(descendants "$shell") 2>/dev/null || true
    for directory in "${TEST_SERVERS[@]}"; do "$ROOT/tools/server" remove "$directory" || true; done
}

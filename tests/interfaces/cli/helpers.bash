# SPDX-License-Identifier: MIT
#
# Fixtures and assertions for the command-line tests. Each test runs in its own temporary directory,
# with JOBQUEUE_DSN pointing to an empty SQLite store. JOBQUEUE_BIN is the program under test.
# shellcheck disable=SC2034 # the variables are read by the tests

: "${JOBQUEUE_BIN:?must be the path of the jobqueue program}"
SOURCE_DIR=$(cd "$BATS_TEST_DIRNAME/../../.." && pwd)
SERVER=$SOURCE_DIR/tools/server

setup() {
    # BATS_TEST_TMPDIR is too long for Unix sockets, and other users cannot access it.
    TEST_DIR=$(mktemp -d)
    cd "$TEST_DIR" || return
    unset NO_COLOR
    export TZ=UTC JOBQUEUE_DSN=sqlite:$TEST_DIR/store.db
    jobqueue migrate --quiet
}

teardown() {
    local pid
    for pid in $(jobs -p); do
        kill_with_descendants "$pid"
    done
    [ ! -S "$TEST_DIR/tmux" ] || terminal kill-server || true
    # Jobs left in a shared database would make `doctor` report a problem in later tests.
    [ -z "${QUEUE:-}" ] || jobqueue clear "$QUEUE" "$QUEUE-2" "$QUEUE-3" --force --quiet
    rm -rf "$TEST_DIR"
}

# ---- running commands ----------------------------------------------------------------------------

jobqueue() {
    timeout 300 "$JOBQUEUE_BIN" "$@"
}

# capture STATUS COMMAND...: runs the command and checks its exit status, which may be a pattern
# such as '[03]'. Sets $output and $stderr. Unlike `run`, it keeps the exact output in stdout.txt.
capture() {
    local expected=$1
    shift
    status=0
    "$@" >stdout.txt 2>stderr.txt || status=$?
    output=$(<stdout.txt) stderr=$(<stderr.txt)
    printf '$ %s\n%.2000s\n%.2000s\n' "$*" "$output" "$stderr" # bats shows this if the test fails
    # shellcheck disable=SC2053
    [[ $status == $expected ]] || fail "expected exit status $expected, got $status"
}

# run_jobqueue STATUS ARGUMENT...
run_jobqueue() {
    capture "$1" jobqueue "${@:2}"
}

# push ARGUMENT...: pushes a job as part of a test's preparation.
push() {
    jobqueue push --quiet "$@"
}

# push_many COUNT LINE: pushes COUNT copies of a JSON line.
push_many() {
    yes "$2" | head -n "$1" | push -
}

# run_worker PROGRAM [OPTION...]: processes all ready jobs with the program.
run_worker() {
    run_jobqueue 0 work --exec="$1" --stop-when-empty "${@:2}"
}

# write_script NAME: saves standard input as an executable shell script.
write_script() {
    { echo '#!/bin/sh' && cat; } >"$1.new"
    chmod +x "$1.new"
    mv "$1.new" "$1"
}

# write_blocking_script NAME: writes a handler that creates the file "started", waits until the file
# "proceed" exists, and prints "finished".
write_blocking_script() {
    write_script "$1" <<'END'
touch started
while [ -e "$0" ] && [ ! -e proceed ]; do sleep 0.05; done
echo finished
END
}

# ---- background processes ------------------------------------------------------------------------

# start_background COMMAND...: sets $PID. The output of the command goes to background.log.
start_background() {
    : >background.log
    # Bash makes background commands ignore SIGINT, so env restores its default action.
    # Descriptor 3 is closed because bats would wait for every process that has it open.
    env --default-signal=INT "$@" >>background.log 2>&1 3>&- &
    PID=$!
}

# start_jobqueue ARGUMENT...
start_jobqueue() {
    start_background "$JOBQUEUE_BIN" "$@"
}

# wait_for_exit STATUS: waits for the background command and sets $output to its log.
wait_for_exit() {
    status=0
    wait "$PID" || status=$?
    output=$(<background.log)
    echo "$output"
    [ "$status" = "$1" ] || fail "expected exit status $1, got $status"
}

# wait_until COMMAND...: repeats the command until it succeeds, and fails after 90 seconds.
wait_until() {
    local deadline=$((SECONDS + 90))
    while ((SECONDS < deadline)); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.05
    done
    [ ! -e background.log ] || cat background.log
    fail "timed out waiting for: $*"
}

# log_contains PATTERN [COUNT]: whether at least COUNT lines of background.log match.
log_contains() {
    [ "$(grep -c -- "$1" background.log)" -ge "${2:-1}" ]
}

wait_for_log() {
    wait_until log_contains "$@"
}

# jobqueue_prints STRING ARGUMENT...: whether the output of the command contains the string.
jobqueue_prints() {
    [[ $(jobqueue "${@:2}" 2>&1) == *"$1"* ]]
}

# has_exited PID: also true for a zombie process.
has_exited() {
    ! grep -qs '^State:[[:space:]]*[^Z[:space:]]' "/proc/$1/status"
}

# kill_with_descendants PID: returns when none of them can create a file any more.
kill_with_descendants() {
    local child
    kill -STOP "$1" 2>/dev/null || return 0 # so that it cannot replace its children
    for child in $(pgrep -P "$1"); do
        kill_with_descendants "$child"
    done
    kill -KILL "$1" 2>/dev/null || true
    wait_until has_exited "$1"
}

# ---- terminals -----------------------------------------------------------------------------------

# run_on_terminal STATUS ARGUMENTS: runs jobqueue on a pseudo-terminal, which receives this
# function's standard input. $output contains both output streams.
run_on_terminal() {
    require_command script
    TERM=xterm capture "$1" script -qec "'$JOBQUEUE_BIN' $2" /dev/null
}

# terminal TMUX_COMMAND...: controls the test's private tmux server.
terminal() {
    NO_COLOR=1 tmux -S "$TEST_DIR/tmux" -f /dev/null "$@" 3>&-
}

screen_shows() {
    terminal capture-pane -p | grep -e "$1"
}

wait_for_screen() {
    wait_until screen_shows "$1" || fail "$(terminal capture-pane -p)"
}

# ---- stores --------------------------------------------------------------------------------------

require_command() {
    command -v "$1" >/dev/null || fail "$1 is not installed"
}

has_driver() {
    [[ $(jobqueue --version --json) == *"\"$1\""* ]]
}

# dsn_with DSN OPTION: prints the DSN with the option appended.
dsn_with() {
    if [[ $1 == *\?* ]]; then echo "$1&$2"; else echo "$1?$2"; fi
}

# use_store DRIVER: points JOBQUEUE_DSN to the driver's test server, or skips the test if the driver
# is not built. Servers are shared, so the test may only use the queues $QUEUE, $QUEUE-2 and $QUEUE-3, and
# its job ids must contain $QUEUE.
use_store() {
    local variable=JOBQUEUE_DSN option=
    case $1 in
    redis) variable=JOBQUEUE_TEST_REDIS option=prefix=cli$BATS_ROOT_PID ;;
    postgresql) variable=JOBQUEUE_TEST_POSTGRES option=schema=cli$BATS_ROOT_PID ;;
    mysql) variable=JOBQUEUE_TEST_MARIADB ;;
    esac
    has_driver "$1" || skip "the $1 driver is not built"
    [ -n "${!variable:-}" ] || fail "$variable is not set"
    JOBQUEUE_DSN=${!variable}
    [ -z "$option" ] || JOBQUEUE_DSN=$(dsn_with "$JOBQUEUE_DSN" "$option")
    jobqueue migrate --quiet
    DRIVER=$1 QUEUE=q$$x$RANDOM
}

# start_server redis|postgres [OPTION...]: starts a private server with tools/server and points
# JOBQUEUE_DSN to it. Sets $SERVER_DIR. The server is removed when the test ends.
start_server() {
    has_driver "${1/postgres/postgresql}" || skip "the $1 driver is not built"
    SERVER_DIR=$(mktemp -d)
    JOBQUEUE_DSN=$("$SERVER" start "$1" "$SERVER_DIR" --owner $$ "${@:2}" 3>&-) ||
        fail "cannot start a $1 server"
}

# ---- assertions about the last captured command --------------------------------------------------

fail() {
    echo "$1" >&2
    return 1
}

assert_stdout() {
    [ "$output" = "$1" ] || fail "expected standard output to be: $1"
}

assert_stderr() {
    [ "$stderr" = "$1" ] || fail "expected standard error to be: $1"
}

assert_silent() {
    assert_stdout ''
    assert_stderr ''
}

# The following four functions take one or more literal strings.

assert_stdout_contains() {
    local string
    for string; do
        [[ $output == *"$string"* ]] || fail "expected in standard output: $string"
    done
}

refute_stdout_contains() {
    local string
    for string; do
        [[ $output != *"$string"* ]] || fail "unexpected in standard output: $string"
    done
}

assert_stderr_contains() {
    local string
    for string; do
        [[ $stderr == *"$string"* ]] || fail "expected in standard error: $string"
    done
}

refute_stderr_contains() {
    local string
    for string; do
        [[ $stderr != *"$string"* ]] || fail "unexpected in standard error: $string"
    done
}

# assert_error STATUS MESSAGE ARGUMENT...: jobqueue exits with STATUS and prints nothing except one
# error line that contains MESSAGE.
assert_error() {
    run_jobqueue "$1" "${@:3}"
    [[ $stderr == "error: "* && $stderr != *$'\n'* ]] || fail "expected exactly one error line"
    assert_stderr_contains "$2"
    assert_stdout ''
}

# assert_usage_error MESSAGE ARGUMENT...
assert_usage_error() {
    assert_error 2 "$@"
}

# assert_job ID STRING...: the job's JSON contains each string.
assert_job() {
    run_jobqueue 0 show "$1" --json
    assert_stdout_contains "${@:2}"
}

# assert_stats QUEUE STRING...: the JSON of the queue's statistics contains each string.
assert_stats() {
    run_jobqueue 0 stats "$1" --json
    assert_stdout_contains "${@:2}"
}

# Prints the command names listed by `jobqueue help`.
command_names() {
    jobqueue help | sed -n 's/^  \([a-z][a-z]*\) .*/\1/p'
}

# SPDX-License-Identifier: MIT
#
# The work command with --exec, which runs an external program for each job.

load helpers

# Writes a handler that runs until it receives SIGTERM, and then exits with 0.
write_interruptible_script() {
    write_script "$1" <<'END'
trap 'echo stopped >&2; exit 0' TERM
touch started
while [ -e "$0" ]; do sleep 0.05; done
END
}

@test "work rejects missing and conflicting options" {
    assert_usage_error 'needs --exec=PROGRAM' work
    assert_usage_error 'only Python has async handlers' work --exec=true --async-concurrency=2
    assert_usage_error 'not both' work redis --dsn=memory: --exec=true
    assert_usage_error 'only one of' work --exec=true --json --output=quiet
}

@test "the program is validated at startup" {
    touch not-executable
    assert_usage_error 'cannot run "nosuchprogram": No such file' work --exec='nosuchprogram x'
    assert_usage_error 'Permission denied' work --exec=./not-executable
    assert_usage_error 'Is a directory' work --exec=/tmp
    assert_usage_error 'unterminated quote' work --exec="a 'b"
    assert_usage_error 'does not name a program' work --exec='  '
}

@test "the program receives its arguments, the payload and the job's variables" {
    write_script handler <<<'echo "$#:$1:$2:$3" >arguments; cat >payload; env >environment'
    push 'na me' '{"a":[1,{"$bytes":"AAE="}]}' --queue='käse' --tries=4 --timeout=30 \
        --context=k='v "q"' --priority=2 --id=job-1
    run_worker "./handler 'one two' \"th\\\"ree\" f\\ our" --queue='käse'
    assert_stdout_contains 'Processed: na me job-1'
    [ "$(<arguments)" = '3:one two:th"ree:f our' ]
    [ "$(<payload)" = '{"a":[1,{"$bytes":"AAE="}]}' ]
    for variable in ID=job-1 'NAME=na me' QUEUE=käse ATTEMPT=1 TRIES=4 TIMEOUT=30.000 PRIORITY=2 \
        VERSION=1 FAILURES=0 DELIVERIES=1 'CONTEXT={"k":"v \"q\""}'; do
        grep -qxF "JOBQUEUE_$variable" environment || fail "missing: JOBQUEUE_$variable"
    done
    run_jobqueue 1 show job-1 --raw
}

@test "a program need not read its input" {
    printf '{"name":"big","payload":"%0900000d"}\n' 0 | push -
    run_worker true
    assert_stdout_contains 'Processed: big'
}

@test "a nonzero exit status fails the job, but not the worker (rule J1)" {
    write_script handler <<<'echo to-stdout; echo first >&2; echo the last line >&2; exit 3'
    push a --id=a
    run_worker ./handler --tries=1
    assert_stdout_contains 'to-stdout'
    assert_stderr_contains 'first'
    assert_job a '"state":"dead"' '"reason":"attempts_exhausted"' '"outcome":"failed"' \
        '"message":"exit status 3: the last line"' '"failures":1'
    run_jobqueue 0 show a
    assert_stdout_contains 'dead (attempts_exhausted)' 'exit status 3: the last line' 'history'
}

@test "termination by a signal counts as a failure, not as a crash" {
    write_script handler <<<'kill -9 $$'
    push a --id=a
    run_worker ./handler --tries=1
    assert_job a 'killed by signal 9' '"failures":1' '"crashes":0'
}

@test "exit status 75 releases the job" {
    write_script handler <<<'[ -e released ] && exit 0; touch released; exit 75'
    push later
    run_worker ./handler
    assert_stdout_contains 'Released: later' 'Processed: later'
}

@test "a timeout sends SIGTERM and fails the job (rules I1, I2)" {
    write_interruptible_script handler
    push a --id=a
    run_worker ./handler --tries=1 --timeout=0.5
    assert_job a '"reason":"timed_out"' 'exceeded its timeout of 0.5 s: exit status 0: stopped'
}

@test "a program that ignores SIGTERM is killed after the grace period (rules I1, I2)" {
    write_script handler <<'END'
trap '' TERM
echo $$ >handler.pid
while [ -e "$0" ]; do sleep 0.05; done
END
    push a --id=a
    run_worker ./handler --tries=1 --timeout=0.5 --timeout-grace=0.5
    wait_until has_exited "$(<handler.pid)"
    assert_job a '"reason":"timed_out"' 'exceeded its timeout of '
}

@test "a second Ctrl-C exits with 130, in a pool and inline (rule H1)" {
    write_interruptible_script handler
    push a
    for processes in 1 0; do
        rm -f started
        start_jobqueue work --exec=./handler --processes=$processes
        wait_until test -e started
        kill -INT "$PID"
        wait_for_log 'Waiting for 1 running job'
        kill -INT "$PID"
        wait_for_exit 130
    done
}

@test "a second SIGTERM stops the program and requeues the job (rule H1)" {
    write_interruptible_script handler
    push a --id=a
    start_jobqueue work --exec=./handler --tries=1
    wait_until test -e started
    kill -TERM "$PID"
    wait_for_log 'Waiting for 1 running job'
    kill -TERM "$PID"
    wait_for_exit 13
    assert_stdout_contains 'Stopping: '
    assert_job a '"state":"ready"' '"failures":0'
}

@test "killing the worker's child kills the program and counts as a crash (rule D5)" {
    write_script handler <<<'echo $$ $PPID >pids; exec sleep 600'
    push a --id=a
    start_jobqueue work --exec=./handler --max-jobs=1 --tries=1
    wait_until test -s pids
    read -r program child <pids
    kill -KILL "$child"
    wait_until has_exited "$program"
    wait_for_exit 0
    assert_job a '"crashes":1' 'signal 9'
}

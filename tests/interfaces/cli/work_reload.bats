# SPDX-License-Identifier: MIT
#
# The work command with --reload, which restarts the worker when its program changes.

load helpers

# wait_for_worker COUNT: waits until a worker has started COUNT times.
wait_for_worker() {
    wait_for_log 'Worker .* watching' "$1"
}

start_reloader() {
    start_jobqueue work --exec="$TEST_DIR/handler" --reload "$@"
    wait_for_worker 1
}

@test "a change restarts the worker, and SIGTERM stops it gracefully (rule H1)" {
    write_script handler <<<'echo old code'
    start_reloader
    push a
    wait_for_log 'Processed: a'
    write_script handler <<<'echo new code'
    wait_for_worker 2
    push b
    wait_for_log '^new code'
    kill -TERM "$PID"
    wait_for_exit 0
    log_contains 'Ran 1 job' 2
}

@test "a running job finishes before the restart" {
    write_blocking_script handler
    start_reloader --ready-file="$TEST_DIR/ready"
    push a
    wait_until test -e started
    write_script handler <<<'echo new code'
    wait_for_log 'handler has changed: restarting after the running jobs'
    wait_until test ! -e ready
    [ "$(grep -c 'Worker .* watching' background.log)" = 1 ]
    touch proceed
    wait_for_log '^finished'
    wait_for_worker 2
    push b
    wait_for_log '^new code'
}

@test "a worker without children restarts and stops too" {
    write_script handler <<<'echo old code'
    start_reloader --processes=0
    write_script handler <<<'echo new code'
    wait_for_worker 2
    push a
    wait_for_log '^new code'
    kill -TERM "$PID"
    wait_for_exit 0
}

@test "a restart request restarts the worker, and SIGHUP stops it" {
    write_script handler <<<'exit 0'
    start_reloader
    run_jobqueue 0 restart
    wait_for_worker 2
    kill -HUP "$PID"
    wait_for_exit 0
}

@test "SIGTERM during a restart does not interrupt the running job" {
    write_blocking_script handler
    start_reloader --ready-file="$TEST_DIR/ready"
    push a
    wait_until test -e started
    write_script handler <<<'echo new code'
    wait_for_log 'handler has changed'
    wait_until test ! -e ready
    kill -TERM "$PID"
    touch proceed
    wait_for_exit 0
    assert_stdout_contains 'finished' 'Processed: a'
}

@test "the worker waits for a deleted program to reappear" {
    write_script handler <<<'echo old code'
    start_reloader
    rm handler
    wait_for_log 'waiting for a file change'
    write_script handler <<<'echo new code'
    wait_for_worker 2
    push a
    wait_for_log '^new code'
}

@test "queue:listen exits when the worker stops by itself" {
    start_jobqueue queue:listen --exec=true --max-jobs=1
    wait_for_worker 1
    push a
    wait_for_exit 0
}

@test "a configuration error on the first start exits with 2" {
    run_jobqueue 2 work --exec=./nothing --reload
    run_jobqueue 2 work --exec=true --reload --dsn=nowhere
}

@test "the worker does not outlive the process that watches the files (rule H3)" {
    write_script handler <<<'exit 0'
    start_reloader
    worker=$(sed -n 's/^Worker [^:]*:\([0-9]*\):.*/\1/p' background.log)
    kill -KILL "$PID"
    wait_until has_exited "$worker"
}

@test "SIGUSR1 and SIGINT are forwarded to the worker (rule H2)" {
    write_script handler <<<'exit 0'
    start_reloader --ready-file="$TEST_DIR/ready"
    wait_until test -e "$TEST_DIR/ready"
    kill -USR1 "$PID"
    wait_for_log 'idle; 0 jobs so far'
    kill -INT "$PID"
    wait_for_exit 0
}

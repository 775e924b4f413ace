# SPDX-License-Identifier: MIT
#
# The periodic refresh of `stats --watch`.

load helpers

@test "without a terminal, --watch appends a table per refresh and exits with 0 on SIGINT" {
    push a --queue=a:b
    start_jobqueue stats --watch=0.1 a:b
    wait_for_log '^QUEUE' 3
    kill -INT "$PID"
    wait_for_exit 0
    assert_stdout_contains 'a:b '
    refute_stdout_contains $'\033'
    log_contains '^$' 2
}

@test "with --json, --watch prints a line per refresh and exits with 0 on SIGTERM" {
    push a --queue=a:b
    start_jobqueue stats --watch=0.1 --json
    wait_for_log '^{"time":"20.*"queues":\[{"queue":"a:b"' 3
    kill -TERM "$PID"
    wait_for_exit 0
}

@test "on a terminal, --watch redraws the screen and exits with 0 on Ctrl-C" {
    require_command tmux
    push a --queue=a:b
    push a --queue=a:b --delay=60
    terminal new-session -d -x 80 -y 12 \
        "trap : INT; '$JOBQUEUE_BIN' stats --watch=0.2; echo exited \$?; sleep 30"
    wait_for_screen 'a:b  *1  *1'
    push a --queue=a:b
    wait_for_screen 'a:b  *2  *1'
    [ "$(screen_shows '^QUEUE\|^a:b' | wc -l)" = 2 ]
    terminal send-keys C-c
    wait_for_screen 'exited 0'
}

@test "an error on the first refresh ends --watch" {
    assert_usage_error '' stats --watch=1 --dsn="sqlite:$TEST_DIR/no/such/x.db"
}

@test "--watch switches to a store that is created later" {
    export JOBQUEUE_DSN=sqlite:$TEST_DIR/missing.db
    start_jobqueue stats --watch=0.1 new
    wait_for_log '^QUEUE' 2
    push a --queue=new
    wait_for_log '^new *1'
    [ "$(grep -c 'there is no store' background.log)" = 1 ]
}

@test "--watch reports an outage without the password, and recovers (rules K2, P2)" {
    start_server redis --durable -- --requirepass s3cret
    JOBQUEUE_DSN=redis://:s3cret@${JOBQUEUE_DSN#*://}
    push a --queue=mail
    start_jobqueue stats --watch=0.1 mail
    wait_for_log '^mail '
    "$SERVER" stop "$SERVER_DIR"
    wait_for_log '^error: redis'
    tables=$(grep -c '^QUEUE' background.log)
    "$SERVER" restart "$SERVER_DIR" 3>&-
    wait_for_log '^QUEUE' $((tables + 1))
    kill -TERM "$PID"
    wait_for_exit 0
    refute_stdout_contains s3cret
}

# SPDX-License-Identifier: MIT
#
# The status command and its alias queue:monitor, which check queues against thresholds.

load helpers

# Gives the queue "a:b" one ready and one delayed job.
fill_queue() {
    push a --queue=a:b
    push b --queue=a:b --delay=60
}

@test "queue:monitor validates its arguments" {
    fill_queue
    assert_usage_error 'needs QUEUE:MAX' queue:monitor
    assert_usage_error 'has no threshold; use mail:MAX' queue:monitor mail
    for argument in mail: mail:x mail:-1 mail:1.5 a:b; do
        assert_usage_error 'expected QUEUE:MAX' queue:monitor "$argument"
    done
    assert_usage_error 'empty name' queue:monitor mail:1,
    assert_usage_error 'queue' queue:monitor $'a\001:1'
}

@test "queue:monitor exits with 3 if the backlog exceeds the number after the last colon (rule J1)" {
    fill_queue
    run_jobqueue 0 queue:monitor a:b:2
    assert_stdout_contains 'a:b: backlog 2 (1 ready, 1 delayed, 0 blocked, 0 running), max 2: ok'
    run_jobqueue 3 queue:monitor a:b:1
    assert_stdout_contains 'max 1: OVER'
    run_jobqueue 3 queue:monitor a:b:1 --quiet
    assert_silent
}

@test "queue:monitor --json reports each queue" {
    fill_queue
    run_jobqueue 3 queue:monitor unused:0,a:b:1 other:5 --json
    assert_stdout_contains '{"queues":[{"queue":"unused","backlog":0,' '"max":1,' \
        '"over_max":true,"over_age":false' '],"over":1}'
}

@test "status --max-age checks the oldest ready job" {
    fill_queue
    run_jobqueue 0 status unused --max-age=0
    assert_stdout_contains 'oldest ready none, max 0 ms: ok'
    run_jobqueue 0 status a:b --max=9 --max-age=3600
    assert_stdout_contains 'max 60 min: ok'
    refute_stdout_contains OVER
    wait_until jobqueue_prints OVER status a:b --max=9 --max-age=0.01
    run_jobqueue 3 status a:b --max=9 --max-age=0.01
    assert_stdout_contains 'max 9: ok' 'max 10 ms: OVER'
}

@test "status --max checks the named queues or all, and needs no worker" {
    fill_queue
    run_jobqueue 0 status --max=2
    run_jobqueue 3 status --max=1
    assert_stdout_contains 'a:b: backlog 2'
    run_jobqueue 0 status a:b:1 --max=0
    assert_stdout_contains 'a:b:1: backlog 0'
    assert_usage_error 'non-negative integer' status --max=-1
}

@test "status --max points out an unknown queue on a terminal" {
    push a --queue=mail
    run_on_terminal 0 'status mial --max=1'
    assert_stdout_contains 'did you mean'
}

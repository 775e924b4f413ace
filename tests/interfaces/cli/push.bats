# SPDX-License-Identifier: MIT
#
# The push command, for single jobs and for bulk input.

load helpers

@test "push needs a job name" {
    assert_usage_error 'push needs NAME' push
}

@test "push rejects a payload that is not valid JSON" {
    for payload in '{x' '{"x":' '1 2'; do
        assert_usage_error 'payload is not valid JSON' push a "$payload"
    done
    assert_usage_error 'payload is malformed' push a hello
}

@test "push rejects a payload that is nested too deeply (rule A4)" {
    assert_usage_error 'payload' push a "$(printf '[%.0s' {1..65})$(printf ']%.0s' {1..65})"
}

@test "push rejects an invalid name, queue or id" {
    assert_usage_error 'name' push $'a\001b'
    assert_usage_error 'queue' push a --queue=b,c
    assert_usage_error 'id' push a --id=' x'
}

@test "push rejects an option that depends on a missing one" {
    assert_usage_error 'unique' push a --unique-scope=until_started
    assert_usage_error 'unique' push a --on-duplicate=replace
    assert_usage_error 'replace' push a --unique=k --max-wait=3
    assert_usage_error 'id' push a --idempotent
}

@test "a duplicate unique key returns the existing job's id (rule B6)" {
    run_jobqueue 0 push a --unique=k
    assert_stderr ''
    id=$output
    run_jobqueue 0 push a --unique=k
    assert_stdout "$id"
    assert_stderr_contains 'unique key'
}

@test "an existing id is rejected (rule B5)" {
    id=$(jobqueue push a)
    assert_error 1 "$id" push other --id="$id"
}

@test "push - reports invalid lines and stores the others" {
    printf '{"name":"n%s","payload":1}\n' 1 2 3 4 5 >input
    printf '\n{"name":"bad","delay":-1}\nx\n{"name":"no final newline"}' >>input
    run_jobqueue 1 push - <input
    assert_stderr_contains 'line 7: ' 'line 8: ' '6 pushed, 2 rejected'
    [ "$(wc -l <stdout.txt)" = 6 ]
}

@test "push - --json prints each result and the totals" {
    printf '{"name":"n%s"}\n' 1 2 3 4 5 >input
    run_jobqueue 0 push - --json --tries=9 <input
    assert_stdout_contains '{"results":[{"line":1,"id":"' \
        '],"pushed":5,"replaced":0,"conflict":0,"rejected":0}'
}

@test "push - accepts empty input, but no payload argument" {
    run_jobqueue 0 push - </dev/null
    assert_silent
    assert_usage_error 'each line has its own' push - '{}'
}

@test "push - stores a line without waiting for more input" {
    {
        echo '{"name":"slow"}'
        wait_until jobqueue_prints '"name":"slow"' jobs default --json >&2
        touch stored
    } | push -
    [ -e stored ]
}

@test "push - does not count the line's own object as a level of the payload (rule A4)" {
    local deepest
    deepest=$(printf '[%.0s' {1..64})$(printf ']%.0s' {1..64})
    printf '{"name":"a","payload":%s}\n' "$deepest" "[$deepest]" >input
    run_jobqueue 1 push - <input
    assert_stderr_contains 'line 2: payload is too deep' '1 pushed, 1 rejected'
}

@test "push - rejects only the line that exceeds max_payload (rule A4)" {
    printf '{"name":"big","payload":"%03000000d"}\n{"name":"small"}\n' 0 >input
    run_jobqueue 1 push - <input
    assert_stderr_contains 'line 1: ' '1 pushed, 1 rejected'
    run_jobqueue 0 push - --dsn="$JOBQUEUE_DSN?max_payload=4000000" <input
}

@test "push - reports which lines were affected by a store error" {
    printf '{"name":"n%s"}\n' 1 2 3 4 5 >input
    run_jobqueue 2 push - --dsn="sqlite:$TEST_DIR/no/such/x.db" <input
    assert_stderr_contains 'lines 1 to 5: '
}

# SPDX-License-Identifier: MIT
#
# The read-only commands show, jobs, stats and workers.

load helpers

@test "show prints a job as text and as JSON" {
    payload='{"invoice":7,"b":{"$bytes":"AAE="},"big":18446744073709551615}'
    id=$(jobqueue push invoice.send "$payload" --queue=mail --priority=4 --tries=5 \
        --context=trace=4711 --unique=inv-7)
    run_jobqueue 0 show "$id"
    assert_stdout_contains "$id" 'name       invoice.send' 'state      ready' '"invoice":7' \
        'trace = 4711' 'inv-7'
    assert_job "$id" "\"id\":\"$id\"" "\"payload\":$payload" '"payload_error":null' '"tries":5' \
        '"context":{"trace":"4711"}' '"state":"ready"' '"priority":4' '"unique":"inv-7"'
}

@test "show fails for an unknown id" {
    assert_error 1 'nothing' show nothing
}

@test "control characters in stored errors are never printed (rule G4)" {
    write_script handler <<<'printf "\033[31mred\233\n" >&2; exit 1'
    push a --id=job-1
    run_worker ./handler --tries=1
    run_jobqueue 0 show job-1
    assert_stdout_contains 'red'
    refute_stdout_contains $'\033'
    run_jobqueue 0 jobs --state=dead
    assert_stdout_contains 'job-1'
    refute_stdout_contains $'\033'
    assert_job job-1 '\\x1b[31mred'
    refute_stdout_contains $'\033'
}

@test "jobs lists the jobs of a queue in one state" {
    push invoice.send --queue=mail --id=job-1
    run_jobqueue 0 jobs mail
    assert_stdout_contains 'job-1' 'invoice.send'
    run_jobqueue 0 jobs mail --json
    assert_stdout_contains '{"jobs":[{"id":"job-1"' '"next":null}'
    run_jobqueue 1 jobs mail --state=delayed
    assert_stdout ''
    assert_stderr_contains 'no delayed jobs'
}

@test "jobs continues from a cursor" {
    printf '{"name":"n%s"}\n' 1 2 3 4 5 6 | push -
    run_jobqueue 0 jobs default --limit=4 --json
    assert_stdout_contains '"name":"n1"' '"name":"n4"'
    refute_stdout_contains '"name":"n5"'
    cursor=$(sed 's/.*"next":"\([^"]*\)".*/\1/' stdout.txt)
    run_jobqueue 0 jobs default --limit=4 --json --after="$cursor"
    assert_stdout_contains '"name":"n5"' '"name":"n6"' '"next":null'
    refute_stdout_contains '"name":"n4"'
}

@test "stats counts the jobs of all queues or of the given ones" {
    push a --queue=mail
    run_jobqueue 0 stats
    assert_stdout_contains 'QUEUE' 'mail'
    run_jobqueue 0 stats mail unused --json
    assert_stdout_contains \
        '{"queues":[{"queue":"mail","ready":1,"delayed":0,"blocked":0,"reserved":0,"dead":0,"cancelled":0,"backlog":1,"oldest_ready_age":' \
        '{"queue":"unused","ready":0,"delayed":0,"blocked":0,"reserved":0,"dead":0,"cancelled":0,"backlog":0,"oldest_ready_age":null,"retrying":0,"paused":false,"capacity":null,"workers":0,"status":"idle","oldest_due_age":null,"waiting_for":null,"recently_dead":0,"recently_handed_over":0,"paused_until":null,"pause":null,"pauses":[]}]}'
}

@test "workers reports that no worker is running (rule N4)" {
    run_jobqueue 0 workers
    assert_stdout ''
    assert_stderr_contains 'no live workers'
    run_jobqueue 0 queue:workers --json
    assert_stdout '{"workers":[],"pauses":[]}'
}

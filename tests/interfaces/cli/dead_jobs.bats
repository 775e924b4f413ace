# SPDX-License-Identifier: MIT
#
# Listing, retrying and deleting dead jobs.

load helpers

# Creates four dead jobs: d1 and d3 in the queue q1, d2 in q0, and u1, with a unique key, in the
# default queue. The name of each job is job-ID.
create_dead_jobs() {
    push job-d1 --id=d1 --queue=q1
    push job-d2 --id=d2 --queue=q0
    push job-d3 --id=d3 --queue=q1
    push job-u1 --id=u1 --unique=key
    run_worker false --tries=1 --queue=q0,q1,default
}

@test "the selection of jobs is validated" {
    assert_usage_error 'not both' retry a --queue=b
    assert_usage_error 'specify ids, a filter' delete
    assert_usage_error 'not both' queue:flush a
    assert_usage_error 'specify ids, a filter' delete --force
    assert_usage_error 'not both' queue:prune-failed a
}

@test "on an empty store, only a filtered listing fails (rule F7)" {
    run_jobqueue 0 jobs --state=dead
    assert_stdout ''
    assert_stderr_contains 'no dead jobs' --reason=cancelled
    run_jobqueue 1 jobs --state=dead --name=x
    run_jobqueue 0 retry --all
    assert_stdout '0 retried'
    run_jobqueue 0 queue:flush
    assert_stdout '0 deleted'
}

@test "jobs --state=dead and its alias queue:failed list dead jobs" {
    create_dead_jobs
    for command in 'jobs --state=dead' queue:failed; do
        # shellcheck disable=SC2086
        run_jobqueue 0 $command
        assert_stdout_contains 'attempts_exhausted' 'd1' 'u1'
    done
    run_jobqueue 0 jobs --state=dead --json --limit=2
    assert_stdout_contains '{"jobs":[{' '"next":"'
}

@test "dead jobs are filtered by queue, name, reason and age" {
    create_dead_jobs
    run_jobqueue 0 jobs --state=dead --queue=q0
    assert_stdout_contains 'd2'
    refute_stdout_contains 'd1'
    run_jobqueue 0 jobs --state=dead --name=job-d3
    assert_stdout_contains 'd3'
    refute_stdout_contains 'd1'
    run_jobqueue 1 jobs --state=dead --reason=crashed
    assert_stdout ''
    run_jobqueue 1 jobs --state=dead --older-than=3600
}

@test "retry --dry-run changes nothing" {
    create_dead_jobs
    run_jobqueue 0 retry d1 --dry-run
    assert_stdout_contains '1 would be retried'
    assert_job d1 '"state":"dead"'
}

@test "retry resets the counters and reports skipped and unknown ids (rule F4)" {
    create_dead_jobs
    push other --unique=key
    run_jobqueue 1 retry d1 u1 nothing
    assert_stdout '1 retried, 2 skipped'
    assert_stderr_contains '"nothing"' '"u1"'
    assert_job d1 '"state":"ready"' '"failures":0' '"attempt":1'
    run_jobqueue 1 retry d1
    assert_stdout '0 retried, 1 skipped'
    run_jobqueue 1 retry all --json
    local reason='cannot retry job \"u1\": another job has its unique key; repeat this when that job has ended'
    assert_stdout_contains '{"retried":2,"skipped":1,"skip_reason":"'"$reason"'","dry_run":false,' \
        '{"id":"u1","name":"job-u1","queue":"default","state":"dead","outcome":"duplicate",'
}

@test "retry skips a job whose unique key is in use (rule B6)" {
    push a --id=u1 --unique=key --tries=1
    run_worker false
    push a --id=u2 --unique=key --delay=60
    run_jobqueue 1 retry u1
    assert_stdout '0 retried, 1 skipped'
    assert_stderr_contains 'cannot retry job "u1": another job has its unique key'
    run_jobqueue 1 retry all
    assert_stdout '0 retried, 1 skipped: cannot retry job "u1": another job has its unique key; repeat this when that job has ended'
}

@test "retry handles several pages, shows progress and can be repeated (rule F4)" {
    seq 1200 | sed 's/.*/{"name":"a","id":"&"}/' | push -
    jobqueue cancel --quiet {1..1200}
    run_jobqueue 0 retry --all
    assert_stdout '0 retried'
    run_jobqueue 0 retry --reason=cancelled --dry-run
    assert_stdout_contains 'and 1180 more' '1200 would be retried'
    assert_stderr ''
    run_on_terminal 0 'retry --reason=cancelled' </dev/null
    grep -q 'retrying \[#*\.*\] [0-9]* of 1200' stdout.txt
    assert_stdout_contains '1200 retried'
    run_jobqueue 0 retry --reason=cancelled
    assert_stdout '0 retried'
}

@test "retry keeps the due time of a cancelled job that never started, and prints it (rule F4)" {
    local year=$(($(date +%Y) + 2))
    export TZ=UTC
    push a --id=now
    push a --id=sooner --at=$year-01-02T03:04:05Z
    push a --id=later --at=$year-06-01T00:00:00Z '{"account":1}'
    jobqueue cancel --quiet now sooner later
    run_jobqueue 0 retry --reason=cancelled --dry-run
    assert_stdout_contains "3 would be retried (2 not due until $year-01-02 03:04:05" ' or later)'
    run_jobqueue 0 retry later --set account=2
    assert_stdout_contains "1 retried (1 not due until $year-06-01 00:00:00"
    run_jobqueue 0 retry --reason=cancelled
    assert_stdout_contains "2 retried (1 not due until $year-01-02 03:04:05"
    run_jobqueue 0 retry --state=delayed
    assert_stdout '2 retried'
}

@test "delete counts a repeated id once (rule F4)" {
    create_dead_jobs
    run_jobqueue 1 delete nothing nothing
    assert_stdout '0 deleted, 1 skipped'
    run_jobqueue 0 delete d2 d2 --dry-run
    assert_stdout_contains '1 would be deleted'
}

@test "delete removes matching jobs, or all of them" {
    create_dead_jobs
    run_jobqueue 0 delete --queue=q0
    assert_stdout '1 deleted'
    run_jobqueue 1 show d2
    run_jobqueue 0 queue:forget --all --quiet
    assert_silent
    run_jobqueue 0 jobs --state=dead
    assert_stdout ''
}

@test "delete and queue:flush delete matching dead jobs and keep waiting ones (rule F4)" {
    create_dead_jobs
    push a --queue=other --id=waiting
    run_jobqueue 0 delete --queue=q1 --name=job-d1 --dry-run
    assert_stdout_contains '1 would be deleted'
    run_jobqueue 0 delete --older-than=1h --json
    assert_stdout '{"deleted":0,"skipped":0,"dry_run":false,"jobs":[]}'
    run_jobqueue 0 queue:flush --queue=q1 --name=job-d1
    assert_stdout '1 deleted'
    run_jobqueue 0 queue:flush --hours=0 --quiet
    assert_silent
    run_jobqueue 0 jobs --state=dead
    assert_stdout ''
    assert_job waiting '"state":"ready"'
}

@test "delete --older-than deletes dead jobs by age and queue" {
    push a --tries=1
    run_worker false
    run_jobqueue 0 delete --older-than=1h
    assert_stdout '0 deleted'
    run_jobqueue 0 delete --older-than=0 --queue=other
    assert_stdout '0 deleted'
    run_jobqueue 0 delete --older-than=0 --dry-run --json
    assert_stdout_contains '{"deleted":1,"skipped":0,"dry_run":true,'
    run_jobqueue 0 queue:prune-failed # keeps 24 hours, as in Laravel
    assert_stdout '0 deleted'
    run_jobqueue 0 queue:prune-failed --hours=0
    assert_stdout '1 deleted'
}

@test "delete --older-than keeps a completed job" {
    push a --id=retained
    run_worker true --keep-done=3600
    run_jobqueue 0 delete --older-than=0
    assert_job retained '"state":"done"'
}

# SPDX-License-Identifier: MIT
#
# The status command and its alias queue:monitor (rule N12).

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
    run_jobqueue 3 queue:monitor a:b:1
    assert_stderr 'error: queue "a:b": the backlog is 2 (--max is 1)'
}

@test "status validates its options" {
    assert_usage_error 'non-negative integer' status --max=-1
    assert_usage_error 'non-negative integer' status --max-dead=:1
    assert_usage_error 'got "a:1m,b:2m"' status --max-age=a:1m,b:2m
    assert_usage_error 'takes no QUEUE or threshold' status --worker=a --max=1
}

@test "status needs a worker, also for each queue that is named or has jobs" {
    jobqueue migrate
    run_jobqueue 3 status
    assert_stderr 'error: no live worker takes jobs'
    start_jobqueue work --exec=true --queue=alpha,beta
    wait_until "$JOBQUEUE_BIN" status
    run_jobqueue 0 status alpha beta --quiet
    assert_silent
    run_jobqueue 3 status alpha gamma
    run_jobqueue 3 status --min-workers=2

    push a --queue=aplha
    run_jobqueue 3 status --max-age=1h --quiet
    assert_stdout ''
    assert_stderr 'error: queue "aplha": no live worker takes jobs; it has 1 job'
    jobqueue pause aplha
    run_jobqueue 0 status --max-age=0
}

@test "status --grace reports only a second check" {
    push a
    run_jobqueue 0 status --min-workers=0 --grace=1h
    run_jobqueue 3 status default --grace=0.01 --quiet
    assert_stderr 'error: queue "default": no live worker takes jobs; it has 1 job'
    # The pause has ended by the second check.
    push a --queue=other
    jobqueue pause other --ttl=1
    run_jobqueue 3 status --grace=1.1
    assert_stderr_contains 'queue "other": no live worker'
}

@test "status --worker ignores the queues" {
    fill_queue
    start_jobqueue work --exec=true
    wait_until "$JOBQUEUE_BIN" status --worker="$(hostname)"
    run_jobqueue 3 status --worker=elsewhere
    kill "$PID"
    wait_for_exit 0
    run_jobqueue 3 status --worker="$(hostname)"
}

@test "a queue's own threshold overrides the general one" {
    fill_queue
    push a --queue=other
    run_jobqueue 3 status --min-workers=0 --max=a:b:2 --max=0 --json
    assert_stdout_contains '"problems":[{"check":"backlog","queue":"other","message":"queue \"other\": the backlog is 1 (--max is 0)"}]'
    assert_stderr ''
}

check_limit_and_dead_jobs() {
    use_store "$1"
    push_many 12 "{\"name\":\"dies\",\"queue\":\"$QUEUE\",\"tries\":1}"
    run_worker false --queue="$QUEUE"
    jobqueue limit "$QUEUE" --rate=1 --per=1h
    push_many 2 "{\"name\":\"waits\",\"queue\":\"$QUEUE\"}"
    start_jobqueue work --exec=true --queue="$QUEUE"
    wait_until jobqueue_prints '"ready":0,"delayed":0,"blocked":1,' stats "$QUEUE" --json
    wait_until jobqueue_prints "the queue's rate limit is reached" status "$QUEUE" --max-age=0
    run_jobqueue 3 status "$QUEUE" --max-dead=11
    assert_stderr_contains '12 jobs died in the last 15 min'
    run_jobqueue 0 status "$QUEUE" --max-dead=12 --max-age=0 --max-age="$QUEUE:2h"
}

# bats test_tags=sqlite
@test "sqlite: status sees a limit and dead jobs" { check_limit_and_dead_jobs sqlite; }
# bats test_tags=redis
@test "redis: status sees a limit and dead jobs" { check_limit_and_dead_jobs redis; }
# bats test_tags=postgres
@test "postgresql: status sees a limit and dead jobs" { check_limit_and_dead_jobs postgresql; }
# bats test_tags=mariadb
@test "mysql: status sees a limit and dead jobs" { check_limit_and_dead_jobs mysql; }

@test "status points out an unknown queue on a terminal" {
    push a --queue=mail
    run_on_terminal 3 'status mial'
    assert_stdout_contains 'did you mean'
}

@test "status fails while a full disk makes pushes fail (rule N12)" {
    mkdir disk
    unshare --mount mount -t tmpfs tmpfs disk || skip 'only root can mount a file system'
    write_script fill <<'END'
mount -t tmpfs -o size=32m tmpfs disk
export JOBQUEUE_DSN=sqlite:disk/store.db
"$JOBQUEUE_BIN" push a && "$JOBQUEUE_BIN" status --min-workers=0 || exit 9
cat /dev/zero >disk/ballast
while "$JOBQUEUE_BIN" push a "\"$(printf '%010000d' 0)\""; do :; done >/dev/null
"$JOBQUEUE_BIN" status --min-workers=0
END
    capture 3 unshare --mount ./fill
    assert_stderr_contains 'the disk is full' 'MB left: pushes fail'
}

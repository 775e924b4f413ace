# SPDX-License-Identifier: MIT
#
# Checks that the commands behave the same on every store. See use_store in helpers.bash.

load helpers

check_setup() {
    use_store "$1"
    for command in migrate queue:table; do
        run_jobqueue 0 "$command"
        assert_stdout_contains 'up to date'
    done
    run_jobqueue 0 migrate --json
    assert_stdout_contains "\"driver\":\"$DRIVER\""
    run_jobqueue 0 help options --json
    assert_stdout_contains '{"options":['
    # Test servers do not sync to disk, so a durability problem is expected (rule N5).
    run_jobqueue '[03]' doctor
    output=$(grep -v '^problem  durability' stdout.txt)
    assert_stdout_contains 'connection' 'clock' 'schema' 'lease'
    refute_stdout_contains 'problem '
}

# bats test_tags=sqlite
@test "sqlite: migrate, help and doctor succeed" { check_setup sqlite; }
# bats test_tags=redis
@test "redis: migrate, help and doctor succeed" { check_setup redis; }
# bats test_tags=postgres
@test "postgresql: migrate, help and doctor succeed" { check_setup postgresql; }
# bats test_tags=mariadb
@test "mysql: migrate, help and doctor succeed" { check_setup mysql; }

PAYLOAD='{"x":[1,"ü",{"$bytes":"AAE="}]}'

# Pushes the ready jobs a-$QUEUE and unique-$QUEUE, and the delayed job delayed-$QUEUE.
push_sample_jobs() {
    run_jobqueue 0 push a "$PAYLOAD" --queue="$QUEUE" --id="a-$QUEUE" --priority=3 --context=k=v --tries=1
    assert_stdout "a-$QUEUE"
    push b --queue="$QUEUE" --id="unique-$QUEUE" --unique=k
    push c --queue="$QUEUE" --id="delayed-$QUEUE" --delay=3600
}

check_inspection() {
    use_store "$1"
    push_sample_jobs
    assert_error 1 "a-$QUEUE" push a --queue="$QUEUE" --id="a-$QUEUE" # rule B5
    run_jobqueue 0 push b --queue="$QUEUE" --unique=k                 # rule B6
    assert_stdout "unique-$QUEUE"

    assert_stats "$QUEUE" '"ready":2,"delayed":1,"blocked":0,"reserved":0,"dead":0,"cancelled":0,"backlog":3,'
    run_jobqueue 0 stats
    assert_stdout_contains "$QUEUE"
    run_jobqueue 0 jobs "$QUEUE"
    assert_stdout_contains "a-$QUEUE" "unique-$QUEUE"
    refute_stdout_contains "delayed-$QUEUE"
    run_jobqueue 0 jobs "$QUEUE" --state=delayed --json
    assert_stdout_contains "\"id\":\"delayed-$QUEUE\""
    assert_job "a-$QUEUE" "\"payload\":$PAYLOAD" '"context":{"k":"v"}' '"tries":1' '"priority":3'
    run_jobqueue 0 status "$QUEUE" --max=3 --min-workers=0
    run_jobqueue 3 status "$QUEUE" --max=2 --min-workers=0
    run_jobqueue 1 jobs --state=dead --queue="$QUEUE"
    assert_stdout ''

    printf '{"name":"n%s"}\n' 1 2 3 >input
    run_jobqueue 0 push - --queue="$QUEUE" <input
    [ "$(wc -l <stdout.txt)" = 3 ]
    assert_stats "$QUEUE" '"ready":5,'
}

# bats test_tags=sqlite, smoke
@test "sqlite: pushed jobs are counted, listed and shown (rules N1, J1)" { check_inspection sqlite; }
# bats test_tags=redis, smoke
@test "redis: pushed jobs are counted, listed and shown (rules N1, J1)" { check_inspection redis; }
# bats test_tags=postgres, smoke
@test "postgresql: pushed jobs are counted, listed and shown (rules N1, J1)" { check_inspection postgresql; }
# bats test_tags=mariadb, smoke
@test "mysql: pushed jobs are counted, listed and shown (rules N1, J1)" { check_inspection mysql; }

check_dead_jobs() {
    use_store "$1"
    push_sample_jobs
    run_worker false --tries=1 --queue="$QUEUE"
    assert_stdout_contains 'the job is dead' 'Ran 2 jobs'
    run_jobqueue 0 jobs --state=dead --queue="$QUEUE" --json
    assert_stdout_contains "\"id\":\"a-$QUEUE\"" "\"id\":\"unique-$QUEUE\"" '"reason":"attempts_exhausted"'
    run_jobqueue 0 jobs --state=dead --queue="$QUEUE" --name=a --limit=1
    assert_stdout_contains "a-$QUEUE"
    refute_stdout_contains "unique-$QUEUE"
    run_jobqueue 1 jobs --state=dead --queue="$QUEUE" --older-than=3600
    assert_stdout ''

    run_jobqueue 0 retry --queue="$QUEUE" --reason=crashed
    assert_stdout '0 retried'
    run_jobqueue 0 retry --queue="$QUEUE" --name=a --dry-run
    assert_stdout_contains '1 would be retried'
    run_jobqueue 1 retry "a-$QUEUE" "nothing-$QUEUE"
    assert_stdout '1 retried, 1 skipped'
    assert_stderr_contains "nothing-$QUEUE"

    # The retried job runs, and its export recreates it exactly (rule A5).
    jobqueue show "a-$QUEUE" --raw --json >job.json
    write_script handler <<<'echo "received $JOBQUEUE_NAME $(cat)"'
    run_worker ./handler --queue="$QUEUE"
    assert_stdout_contains "received a $PAYLOAD"
    run_jobqueue 0 push --raw --json --id="copy-$QUEUE" <job.json
    assert_stdout_contains "\"id\":\"copy-$QUEUE\",\"stored\":true,\"replaced\":false"
    jobqueue show "copy-$QUEUE" --raw --json | cmp - job.json

    push b --queue="$QUEUE" --unique=k --id="owner-$QUEUE" --delay=3600 # rule B6
    run_jobqueue 1 retry "unique-$QUEUE"
    assert_stderr_contains 'another job has its unique key'

    run_jobqueue 0 delete --queue="$QUEUE" --dry-run
    assert_stdout_contains '1 would be deleted'
    run_jobqueue 0 queue:flush --queue="$QUEUE"
    assert_stdout '1 deleted'
    run_jobqueue 1 delete "unique-$QUEUE"
    assert_stdout '0 deleted, 1 skipped'
    assert_stats "$QUEUE" '"ready":1,"delayed":2,"blocked":0,"reserved":0,"dead":0'
}

# bats test_tags=sqlite
@test "sqlite: dead jobs are listed, retried and deleted (rule F4)" { check_dead_jobs sqlite; }
# bats test_tags=redis
@test "redis: dead jobs are listed, retried and deleted (rule F4)" { check_dead_jobs redis; }
# bats test_tags=postgres
@test "postgresql: dead jobs are listed, retried and deleted (rule F4)" { check_dead_jobs postgresql; }
# bats test_tags=mariadb
@test "mysql: dead jobs are listed, retried and deleted (rule F4)" { check_dead_jobs mysql; }

check_control() {
    use_store "$1"
    run_jobqueue 0 pause --force "$QUEUE" "$QUEUE:x"
    assert_stdout_contains "$QUEUE: paused"
    jobqueue resume "$QUEUE:x"
    assert_stats "$QUEUE" '"paused":true' '"paused_until":null'
    assert_stats "$QUEUE:x" '"ready":0' '"paused":false'
    jobqueue resume "$QUEUE"
    jobqueue pause --force "$QUEUE" --ttl=0.05
    wait_until jobqueue_prints '"paused":false' stats "$QUEUE" --json

    push_sample_jobs
    run_jobqueue 1 cancel "delayed-$QUEUE" "nothing-$QUEUE"
    assert_stdout '1 cancelled, 1 skipped'
    assert_stderr_contains "nothing-$QUEUE"
    run_jobqueue 0 jobs --state=dead --queue="$QUEUE" --reason=cancelled --json
    assert_stdout_contains "\"id\":\"delayed-$QUEUE\"" '"reason":"cancelled"'

    push a --queue="$QUEUE-2" --delay=3600
    run_jobqueue 0 clear "$QUEUE" "$QUEUE-2" --force --json
    assert_stdout '{"cleared":3}'
    assert_stats "$QUEUE" '"ready":0,"delayed":0,"blocked":0,"reserved":0,"dead":0,"cancelled":1'
    assert_stats "$QUEUE-2" '"backlog":0'

    run_jobqueue 0 delete --queue="$QUEUE" --older-than=1h
    assert_stdout '0 deleted'
    run_jobqueue 0 delete --queue="$QUEUE" --older-than=0 --reason=cancelled
    assert_stdout '1 deleted'
}

# bats test_tags=sqlite
@test "sqlite: pause, cancel, clear and delete update the store (rules L1, L3, F4)" { check_control sqlite; }
# bats test_tags=redis
@test "redis: pause, cancel, clear and delete update the store (rules L1, L3, F4)" { check_control redis; }
# bats test_tags=postgres
@test "postgresql: pause, cancel, clear and delete update the store (rules L1, L3, F4)" { check_control postgresql; }
# bats test_tags=mariadb
@test "mysql: pause, cancel, clear and delete update the store (rules L1, L3, F4)" { check_control mysql; }

check_worker_list() {
    use_store "$1"
    write_blocking_script handler
    push a --queue="$QUEUE"
    start_jobqueue work --exec=./handler --queue="$QUEUE,$QUEUE-2" --processes=2 --max-jobs=1 --tries=1
    wait_until test -e started
    run_jobqueue 0 workers --json
    assert_stdout_contains "\"pid\":$PID," "\"queues\":[\"$QUEUE\",\"$QUEUE-2\"]" '"processes":2' '"lease":30'
    run_jobqueue 0 workers
    assert_stdout_contains "$QUEUE, $QUEUE-2" 'PROCESSES'
    run_jobqueue 0 jobs "$QUEUE" --state=reserved
    assert_stdout_contains ":$PID:"
    touch proceed
    wait_for_exit 0
    run_jobqueue 0 workers --json
    refute_stdout_contains "\"pid\":$PID,"
}

# bats test_tags=sqlite
@test "sqlite: a worker is listed until it exits (rule N4)" { check_worker_list sqlite; }
# bats test_tags=redis
@test "redis: a worker is listed until it exits (rule N4)" { check_worker_list redis; }
# bats test_tags=postgres
@test "postgresql: a worker is listed until it exits (rule N4)" { check_worker_list postgresql; }
# bats test_tags=mariadb
@test "mysql: a worker is listed until it exits (rule N4)" { check_worker_list mysql; }

check_worker_control() {
    use_store "$1"
    write_blocking_script handler
    jobqueue pause --force "$QUEUE"
    push a --queue="$QUEUE" --id="a-$QUEUE"
    start_jobqueue work --exec=./handler --queue="$QUEUE" --timeout-grace=1
    wait_for_log 'watching'
    wait_until jobqueue_prints "\"paused\":[\"$QUEUE\"]" workers --json
    run_jobqueue 0 workers
    assert_stdout_contains "$QUEUE (paused)"
    [ ! -e started ]
    jobqueue resume "$QUEUE"
    wait_until test -e started

    run_jobqueue 0 cancel "a-$QUEUE" --hard
    assert_stdout '1 cancelled (a worker must still stop or undo 1)'
    wait_until jobqueue_prints '"state":"dead"' show "a-$QUEUE" --json
    assert_job "a-$QUEUE" '"reason":"cancelled"'

    jobqueue restart
    wait_for_exit 0
    assert_stdout_contains 'Stopping: restart requested'
    jobqueue delete "a-$QUEUE"
}

# bats test_tags=sqlite
@test "sqlite: a worker reacts to pause, resume, cancel --hard and restart (rules L1-L3)" { check_worker_control sqlite; }
# bats test_tags=redis
@test "redis: a worker reacts to pause, resume, cancel --hard and restart (rules L1-L3)" { check_worker_control redis; }
# bats test_tags=postgres
@test "postgresql: a worker reacts to pause, resume, cancel --hard and restart (rules L1-L3)" { check_worker_control postgresql; }
# bats test_tags=mariadb
@test "mysql: a worker reacts to pause, resume, cancel --hard and restart (rules L1-L3)" { check_worker_control mysql; }

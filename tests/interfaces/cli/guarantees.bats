# SPDX-License-Identifier: MIT
#
# Capacity, deduplication, guards, results, retention and metrics, on every store.

load helpers

check_capacity() {
    use_store "$1"
    run_jobqueue 0 capacity "$QUEUE"
    assert_stdout "$QUEUE: no limit"
    run_jobqueue 0 capacity "$QUEUE" 2 --json
    assert_stdout "{\"queue\":\"$QUEUE\",\"capacity\":2}"
    run_jobqueue 0 capacity "$QUEUE"
    assert_stdout "$QUEUE: at most 2 jobs"

    push a --queue="$QUEUE" --delay=600
    push a --queue="$QUEUE"
    assert_error 1 "queue \"$QUEUE\" is full (capacity 2)" push a --queue="$QUEUE"
    printf '{"name":"a","queue":"%s"}\n' "$QUEUE" "$QUEUE-2" >input
    run_jobqueue 1 push - --json <input
    assert_stdout_contains '"line":1,"code":"queue_full"' '"pushed":1,' '"rejected":1}'

    run_jobqueue 0 stats "$QUEUE" "$QUEUE-2"
    assert_stdout_contains 'CAPACITY'
    run_jobqueue 0 stats "$QUEUE-2"
    refute_stdout_contains 'CAPACITY'
    assert_stats "$QUEUE" '"capacity":2,'
    assert_stats "$QUEUE-2" '"capacity":null,'

    run_jobqueue 0 capacity "$QUEUE" 0
    assert_stdout "$QUEUE: no limit"
    run_jobqueue 0 push a --queue="$QUEUE"
}

# bats test_tags=sqlite
@test "sqlite: a full queue rejects pushes (rule B4)" { check_capacity sqlite; }
# bats test_tags=redis
@test "redis: a full queue rejects pushes (rule B4)" { check_capacity redis; }
# bats test_tags=postgres
@test "postgresql: a full queue rejects pushes (rule B4)" { check_capacity postgresql; }
# bats test_tags=mariadb
@test "mysql: a full queue rejects pushes (rule B4)" { check_capacity mysql; }

check_unique_keys() {
    use_store "$1"
    local id unique=(--queue="$QUEUE" --unique=k)
    id=$(jobqueue push a 1 "${unique[@]}" --delay=600)
    assert_error 1 "$id" push a 2 "${unique[@]}" --on-duplicate=error
    run_jobqueue 0 push a 3 "${unique[@]}" --on-duplicate=replace --delay=900 --max-wait=1000 --json
    assert_stdout "{\"id\":\"$id\",\"stored\":true,\"replaced\":true}"
    run_jobqueue 0 push a 4 "${unique[@]}" --on-duplicate=replace --delay=900
    assert_stdout "$id"
    assert_stderr_contains 'note: replaced the waiting job'
    assert_job "$id" '"payload":4' '"state":"delayed"'
    run_jobqueue 0 push - --json --queue="$QUEUE" \
        <<<'{"name":"a","unique":"k","on_duplicate":"replace","payload":5}'
    assert_stdout_contains "\"id\":\"$id\",\"stored\":true,\"replaced\":true}" '"pushed":0,"replaced":1,'

    # With until_started, the key is free while the job waits for its retry.
    push a --queue="$QUEUE-2" --unique=k --unique-scope=until_started
    run_worker false --queue="$QUEUE-2" --tries=2 --backoff=600
    run_jobqueue 0 push a --queue="$QUEUE-2" --unique=k --delay=600
    assert_stderr ''
}

# bats test_tags=sqlite
@test "sqlite: a duplicate unique key is rejected or replaces the job (rule B6)" { check_unique_keys sqlite; }
# bats test_tags=redis
@test "redis: a duplicate unique key is rejected or replaces the job (rule B6)" { check_unique_keys redis; }
# bats test_tags=postgres
@test "postgresql: a duplicate unique key is rejected or replaces the job (rule B6)" { check_unique_keys postgresql; }
# bats test_tags=mariadb
@test "mysql: a duplicate unique key is rejected or replaces the job (rule B6)" { check_unique_keys mysql; }

check_idempotency() {
    use_store "$1"
    local job=(a --queue="$QUEUE" --id="$QUEUE" --idempotent)
    run_jobqueue 0 push "${job[@]}"
    assert_stdout "$QUEUE"
    assert_stderr ''
    run_jobqueue 0 push "${job[@]}"
    assert_stdout "$QUEUE"
    assert_stderr_contains 'note: not stored'
    run_worker true --queue="$QUEUE"
    run_jobqueue 0 push "${job[@]}" --json
    assert_stdout "{\"id\":\"$QUEUE\",\"stored\":false,\"replaced\":false}"
}

# bats test_tags=sqlite
@test "sqlite: an idempotent job is stored once, even after it is done (rule B5)" { check_idempotency sqlite; }
# bats test_tags=redis
@test "redis: an idempotent job is stored once, even after it is done (rule B5)" { check_idempotency redis; }
# bats test_tags=postgres
@test "postgresql: an idempotent job is stored once, even after it is done (rule B5)" { check_idempotency postgresql; }
# bats test_tags=mariadb
@test "mysql: an idempotent job is stored once, even after it is done (rule B5)" { check_idempotency mysql; }

# bats test_tags=redis
@test "redis: a job is only stored if its guard is true (rule B7)" {
    use_store redis
    local guard='return tonumber(ARGV[1]) > 2'
    printf '{"name":"a","guard":["%s",[%s]]}\n' "$guard" 3 "$guard" 1 >input
    run_jobqueue 1 push - --queue="$QUEUE" --json <input
    assert_stdout_contains '"line":2,"code":"guard_failed"' '"pushed":1,'
    assert_stats "$QUEUE" '"ready":1,'
}

check_wait() {
    use_store "$1"
    local id=tracked-$QUEUE
    push a '{"n":1}' --queue="$QUEUE" --track --id="$id"
    assert_error 1 "job \"$id\" did not finish within 0.1 s" wait "$id" --timeout=0.1
    start_jobqueue wait "$id" --timeout=50
    run_worker true --queue="$QUEUE"
    wait_for_exit 0
    assert_stdout 'null'
    run_jobqueue 0 wait "$id" --json
    assert_stdout_contains "\"id\":\"$id\"" '"state":"done"' '"result":null,"result_error":null'
    run_jobqueue 0 show "$id"
    assert_stdout_contains 'state      done' 'kept until 2'
    assert_stdout_contains 'attempts   1 (1 delivery, 0 failures' # rule C4
    run_jobqueue 0 jobs "$QUEUE" --state=done
    assert_stdout_contains 'KEPT UNTIL' "$id"

    id=untracked-$QUEUE
    push a --queue="$QUEUE" --id="$id"
    run_worker true --queue="$QUEUE"
    assert_error 1 "no job has the id \"$id\"" wait "$id" --timeout=5
}

# bats test_tags=sqlite
@test "sqlite: wait returns the result of a tracked job (rule N7)" { check_wait sqlite; }
# bats test_tags=redis
@test "redis: wait returns the result of a tracked job (rule N7)" { check_wait redis; }
# bats test_tags=postgres
@test "postgresql: wait returns the result of a tracked job (rule N7)" { check_wait postgresql; }
# bats test_tags=mariadb
@test "mysql: wait returns the result of a tracked job (rule N7)" { check_wait mysql; }

# cannot_retry ID: whether retry rejects the job because it has expired or has been purged.
cannot_retry() {
    jobqueue retry "$1" --dry-run 2>&1 >/dev/null | grep 'retention\|no job has'
}

check_keep_dead() {
    use_store "$1"
    push a --queue="$QUEUE" --id="kept-$QUEUE" --tries=1
    run_worker false --queue="$QUEUE" --keep-dead=3600
    assert_error 1 "job \"kept-$QUEUE\" is dead (attempts_exhausted)" wait "kept-$QUEUE"
    assert_job "kept-$QUEUE" '"kept_until":"2'

    push a --queue="$QUEUE" --id="$QUEUE" --tries=1
    run_worker false --queue="$QUEUE" --keep-dead=0.3
    wait_until cannot_retry "$QUEUE"
    run_jobqueue 1 retry "$QUEUE" --json
    assert_stdout_contains '"retried":0'
    grep -q 'retention\|no job has' stderr.txt
}

# bats test_tags=sqlite
@test "sqlite: a dead job cannot be retried after its retention expires (rule F4)" { check_keep_dead sqlite; }
# bats test_tags=redis
@test "redis: a dead job cannot be retried after its retention expires (rule F4)" { check_keep_dead redis; }
# bats test_tags=postgres
@test "postgresql: a dead job cannot be retried after its retention expires (rule F4)" { check_keep_dead postgresql; }
# bats test_tags=mariadb
@test "mysql: a dead job cannot be retried after its retention expires (rule F4)" { check_keep_dead mysql; }

check_metrics() {
    use_store "$1"
    local pushed succeeded failed
    write_script handler <<<'[ "$JOBQUEUE_NAME" = good ]'
    printf '{"name":"%s"}\n' good good bad | push - --queue="$QUEUE" --tries=1
    run_worker ./handler --queue="$QUEUE"
    run_jobqueue 0 stats "$QUEUE" --minutes=60 --json
    assert_stdout_contains '"per_minute":[{"at":"2' '"pushed":' '"done":' '"runs":[{"up_to":'
    run_jobqueue 0 stats "$QUEUE" --minutes=60
    assert_stdout_contains 'in the last 60 minutes' 'TIMED OUT' 'P95 TIME'
    read -r _ pushed succeeded failed _ < <(grep -m 1 -A 1 PUSHED stdout.txt | tail -n 1)
    [ "$pushed $succeeded $failed" = '3 2 1' ]
}

# bats test_tags=sqlite
@test "sqlite: stats --minutes shows metrics (rule N1)" { check_metrics sqlite; }
# bats test_tags=redis
@test "redis: stats --minutes shows metrics (rule N1)" { check_metrics redis; }
# bats test_tags=postgres
@test "postgresql: stats --minutes shows metrics (rule N1)" { check_metrics postgresql; }
# bats test_tags=mariadb
@test "mysql: stats --minutes shows metrics (rule N1)" { check_metrics mysql; }

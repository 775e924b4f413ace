# SPDX-License-Identifier: MIT
#
# Controlling queues and workers: the pause, resume, restart, cancel and clear commands.

load helpers

@test "the control commands validate their arguments" {
    assert_usage_error 'pause needs QUEUE... or --all' pause
    assert_usage_error 'resume needs QUEUE... or --all' queue:continue
    assert_usage_error 'not both' pause mail --all
    assert_usage_error 'empty name' pause mail,
    assert_usage_error 'queue must be' pause $'a\001'
    assert_usage_error 'unexpected argument "mail"' restart mail
    assert_usage_error 'specify ids, a filter' cancel
    assert_usage_error 'clear needs QUEUE...' clear
    assert_usage_error 'needs --force' clear mail
}

@test "pause accepts one or several queues and a duration (rule L1)" {
    run_jobqueue 0 pause --force mail
    assert_stdout 'mail: paused'
    run_jobqueue 0 queue:pause --force high,low --ttl=300
    assert_stdout_contains 'high: paused for 5 min' 'low: paused for 5 min'
    run_jobqueue 0 pause --force a:b --ttl=0 --json
    assert_stdout '{"queues":["a:b"],"all":false,"paused":true,"ttl":null}'
}

@test "a pause or limit in an unknown queue fails and names the known ones (rule L1)" {
    push shop.sync --queue=celery
    push a --queue=mail
    for command in 'pause default' 'pause mail,default' 'pause default --name=sync' 'limit default --rate=1'; do
        # shellcheck disable=SC2086
        run_jobqueue 1 $command
        assert_stderr_contains 'unknown queue "default" (known queues: celery, mail)' '--force'
    done
    assert_stats mail '"paused":false'
    run_jobqueue 0 limit --json
    assert_stdout '{"limits":[],"pauses":[]}'
}

@test "an empty queue is known by its worker, metrics, limit or schedule (rule L1)" {
    local driver
    for driver in sqlite redis postgresql mysql; do
        use_store $driver
        push a --queue="$QUEUE-used"
        run_worker true --queue="$QUEUE-used"
        jobqueue limit --force "$QUEUE-limited" --rate=1
        jobqueue schedule "$QUEUE" a --every=1d --queue="$QUEUE-scheduled"
        start_jobqueue work --exec=true --queue="$QUEUE-served" --max-jobs=1
        wait_until jobqueue_prints "$QUEUE-served" workers --json
        run_jobqueue 0 pause "$QUEUE"-{used,limited,scheduled,served}
        jobqueue resume "$QUEUE"-{used,limited,scheduled,served}
        push a --queue="$QUEUE-served"
        wait_for_exit 0
    done
}

@test "stats shows which queues are paused, and until when" {
    jobqueue pause --force mail
    jobqueue pause --force high --ttl=300
    run_jobqueue 0 stats mail high other
    assert_stdout_contains $' paused\n' ' paused until 20' ' idle'
    assert_stats mail '"paused":true' '"paused_until":null'
    assert_stats high '"paused":true' '"paused_until":"20'
    assert_stats other '"paused":false' '"paused_until":null'
}

@test "a paused queue accepts jobs, and status and doctor report the pause" {
    jobqueue pause --force mail
    run_jobqueue 0 push a --queue=mail --id=a
    assert_stdout a
    run_jobqueue 0 status mail --max=5 --json
    assert_stdout_contains '"paused":true'
    run_jobqueue 0 status mail --max=5
    assert_stdout_contains '  paused'
    run_jobqueue 0 doctor
    assert_stdout_contains 'note     paused' 'queue "mail" is paused with 1 waiting job' 'jobqueue resume'
}

@test "the global pause is independent of the pauses of individual queues (rule L1)" {
    push a --queue=mail
    jobqueue pause --force mail high
    run_jobqueue 0 pause --all
    assert_stdout 'all queues: paused'
    run_jobqueue 1 resume other mail
    assert_stderr_contains 'queue "mail" is still paused by the global pause'
    assert_stats mail '"paused":true'
    run_jobqueue 1 resume --all
    assert_stderr_contains '1 queue is still paused individually; run "jobqueue resume high"'
    assert_stats mail '"ready":1,"delayed":0,"blocked":0,"reserved":0,"dead":0,"cancelled":0,"backlog":1' '"paused":false'
    assert_stats high '"paused":true'
    jobqueue resume high
    run_jobqueue 0 queue:resume --all --json
    assert_stdout '{"queues":[],"all":true,"paused":false}'
}

@test "resuming a queue that is not paused succeeds" {
    jobqueue pause --force mail
    run_jobqueue 0 resume mail other --quiet
    assert_silent
}

@test "a pause expires after --ttl, even if that is less than a millisecond" {
    for ttl in 0.05 0.0001; do
        jobqueue pause --force mail --ttl="$ttl"
        wait_until jobqueue_prints '"paused":false' stats mail --json
    done
}

@test "restart increments the restart counter, called generation (rule L2)" {
    run_jobqueue 0 restart --json
    assert_stdout '{"generation":1}'
    run_jobqueue 0 queue:restart
    assert_stdout_contains 'no worker is alive'
    run_jobqueue 0 restart --quiet
    assert_silent
}

# assert_restarts EXPECTED OPTION...: runs `restart` while three workers are idle. EXPECTED has the
# numbers (from 0) of the workers that must restart.
assert_restarts() {
    local worker pids=() stopped=
    for worker in "a/$QUEUE" "b/$QUEUE-2,$QUEUE" "b/$QUEUE-3"; do
        "$JOBQUEUE_BIN" work --exec=true --name="${worker%/*}$QUEUE" --queue="${worker#*/}" \
            --ready-file="ready${#pids[@]}" --processes=$((${#pids[@]} % 2)) >"log${#pids[@]}" 2>&1 3>&- &
        pids+=($!)
    done
    wait_until test -e ready0 -a -e ready1 -a -e ready2
    run_jobqueue "${RESTART_STATUS:-0}" restart "${@:2}"
    # A worker that has noticed this later pause has noticed the request too.
    jobqueue pause --force "$QUEUE,$QUEUE-2,$QUEUE-3" --quiet
    wait_until test ! -e ready0 -a ! -e ready1 -a ! -e ready2
    kill "${pids[@]}" 2>/dev/null || true
    wait "${pids[@]}" || true
    jobqueue resume "$QUEUE,$QUEUE-2,$QUEUE-3" --quiet
    stopped=$(grep -l 'restart requested' log? | tr -dc 0-9)
    [ "$stopped" = "$1" ] || fail "restarted: $stopped"
}

@test "restart selects workers by queue and name, and later workers are unaffected (rule L2)" {
    local driver
    for driver in sqlite redis postgresql mysql; do
        use_store $driver
        assert_restarts 01 --queue="$QUEUE"
        assert_restarts 12 --name="b$QUEUE"
        RESTART_STATUS=1 assert_restarts 1 --name="b$QUEUE" --queue="other,$QUEUE-2"
        assert_stderr_contains "no live worker has the name \"b$QUEUE\" and serves the queue \"other\""
    done
    RESTART_STATUS=1 assert_restarts '' --name="c$QUEUE"
    assert_usage_error 'name must be 1 to 255 bytes' restart --name=$'a\001'
}

@test "cancel marks waiting jobs dead and reports other ids (rule L3)" {
    push a --id=a
    push b --id=b --delay=60 --unique=k
    run_jobqueue 1 cancel a nothing b
    assert_stdout '2 cancelled, 1 skipped'
    assert_stderr_contains 'job "nothing": it does not exist'
    run_jobqueue 0 jobs --state=dead --reason=cancelled --json
    assert_stdout_contains '"id":"a"' '"id":"b"' '"reason":"cancelled"'
    run_jobqueue 1 cancel a --json
    assert_stdout_contains '{"cancelled":0,"skipped":1,' '"outcome":"wrong_state"'
    run_jobqueue 1 cancel '???'
    assert_stderr_contains 'job "???": it does not exist'
}

@test "cancel notifies a running job, which can still complete (rule L3)" {
    write_blocking_script handler
    push a --id=a
    start_jobqueue work --exec=./handler --max-jobs=1
    wait_until test -e started
    run_jobqueue 0 cancel a --json
    assert_stdout_contains '{"cancelled":1,"skipped":0,' '"outcome":"requested"'
    run_jobqueue 0 cancel a
    assert_stdout '1 cancelled (a worker must still stop or undo 1)'
    run_jobqueue 0 show a
    assert_stdout_contains 'cancellation requested (soft)' ' (1 delivery, 0 failures, 0 crashes,'
    assert_job a '"cancel":"soft"'
    touch proceed
    wait_for_exit 0
    assert_job a '"state":"done"'
}

@test "clear asks for confirmation on a terminal and shows progress" {
    push_many 700 '{"name":"a","queue":"many"}'
    push_many 700 '{"name":"a","queue":"many","delay":60}'
    for reply in n ''; do
        run_on_terminal 1 'clear many' <<<"$reply"
        assert_stdout_contains 'Remove 1400 waiting jobs from many? [y/N]' 'many was not cleared'
        assert_stats many '"backlog":1400'
    done
    run_on_terminal 0 'queue:clear many' <<<y
    assert_stdout_contains 'many: 1400 removed'
    grep -q 'clearing \[#*\.*\] [0-9]* of 1400' stdout.txt
}

@test "clear does not ask for confirmation if the queue is empty" {
    run_on_terminal 0 'clear empty' </dev/null
    assert_stdout_contains 'empty: 0 removed'
    refute_stdout_contains 'y/N'
}

@test "clear --force deletes ready and delayed jobs and keeps dead ones" {
    push a --id=dead --queue=mail --tries=1
    run_worker false --queue=mail
    push a --queue=other
    push a --queue=other --delay=60
    run_jobqueue 0 clear mail unused,other --force --json
    assert_stdout '{"cleared":2}'
    assert_stats other '"backlog":0'
    run_jobqueue 0 clear mail --force
    assert_stdout 'mail: 0 removed'
    assert_job dead '"state":"dead"'
}

@test "pauses and limits show who set them and why (rule L5)" {
    export SUDO_USER=ada
    jobqueue pause --force mail --note='supplier down'
    jobqueue pause --all --note=upgrade
    jobqueue limit --force mail --concurrency=1 --note='slow supplier'
    run_jobqueue 0 stats mail other
    assert_stdout_contains "mail: paused until it is resumed; set by ada@$(uname -n) at 20" \
        ': supplier down' 'all queues: paused' ': upgrade'
    run_jobqueue 0 limit
    assert_stdout_contains "ada@$(uname -n) at 20" ': slow supplier'
    assert_usage_error 'note must be 1 to 255 bytes' pause mail --note=$'a\nb'
}

@test "--all pauses and resumes a job name in each queue (rule L1)" {
    push a --queue=mail
    push b --queue=high
    run_jobqueue 0 pause --all --name=a
    assert_stdout_contains 'high name a: paused' 'mail name a: paused'
    jobqueue resume high --name=a
    run_jobqueue 0 resume --all --name=a
    assert_stdout 'mail name a: resumed'
    run_jobqueue 1 resume --all --name=a
}

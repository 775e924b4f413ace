# SPDX-License-Identifier: MIT
#
# The command flows, and flow ids in other commands (rules V1, V2, V5, V6). The flows are created
# in PHP, which needs TEST_PHP_EXECUTABLE and JOBQUEUE_EXTENSION.

load helpers

# create CALL: calls a method of JobQueue\Queue that creates a flow, and sets $id
create() {
    [[ -n ${TEST_PHP_EXECUTABLE:-} && -e ${JOBQUEUE_EXTENSION:-} ]] || skip 'no PHP extension'
    id=$("$TEST_PHP_EXECUTABLE" -d "extension=$JOBQUEUE_EXTENSION" -r "echo (new JobQueue\\Queue())->$1;")
}

@test "a graph fails, is retried by its id and finishes" {
    create 'graph(["b" => ["second", null, "after" => ["a"]], "a" => ["first", null, "tries" => 1]], then: "end")'
    run_jobqueue 1 wait "$id" --timeout=0
    run_jobqueue 0 work --exec=false --stop-when-empty
    run_jobqueue 0 show "$id"
    assert_stdout_contains 'state      failed' '2 (0 pending, 0 done, 1 failed, 1 skipped)'
    assert_stdout_contains 'failed job ' '(member a, first)' 'error      '
    run_jobqueue 0 jobs "$id" --limit=1 --json
    assert_stdout_contains '"position":0,"key":"b","state":"skipped"' '"after":["a"]}],"next":"0"'
    run_jobqueue 0 jobs "$id" --after=0 --state=dead
    assert_stdout_contains ERROR dead first
    run_jobqueue 1 jobs "$id" --state=waiting
    assert_error 2 'got "lost"' jobs "$id" --state=lost
    run_jobqueue 1 wait "$id"
    run_jobqueue 0 jobs --state=dead --json
    assert_stdout_contains "\"flow_id\":\"$id\""
    run_jobqueue 0 retry "$id"
    assert_stdout '1 retried'
    run_jobqueue 0 work --exec=true --stop-when-empty
    assert_stdout_contains first second end
    run_jobqueue 0 wait "$id" --json
    assert_stdout_contains '"kind":"graph","name":"second","queue":"default","state":"done"'
}

@test "cancel and delete by filter say that they miss members and callbacks of flows, also if nothing matches" {
    create 'chain(["first", "second"])'
    for command in 'cancel --state=any' 'cancel --dry-run' 'delete --state=any --force'; do
        push a
        run_jobqueue 0 $command --arg customer=7
        assert_stderr_contains 'a filter does not reach their members and callbacks' \
            'can start the callbacks'
    done
    run_jobqueue 0 cancel "$(jobqueue push a)"
    refute_stderr_contains flow
    run_jobqueue 0 delete --arg customer=7
    refute_stderr_contains flow
}

@test "cancel by filter does not mention flows if the store has had none" {
    push a
    run_jobqueue 0 cancel --name=a
    refute_stderr_contains flow
}

@test "retry explains that a cleared flow has no dead jobs" {
    create 'chain(["cleared"])'
    run_jobqueue 0 clear default --force
    run_jobqueue 1 retry "$id"
    assert_stdout '0 retried, 1 skipped'
    assert_stderr_contains "flow \"$id\": it has no failed jobs"
}

@test "flows lists pages, and cancel takes a flow id" {
    create 'chain(["old"])'
    create 'batch([["new", null, "queue" => "mail"]])'
    run_jobqueue 0 cancel "$id"
    run_jobqueue 0 flows --limit=1
    assert_stdout_contains "$id" batch cancelled mail
    run_jobqueue 0 flows --after="$id" --json
    assert_stdout_contains '"name":"old"' '"next":null'
    run_jobqueue 0 flows other --json
    assert_stdout '{"flows":[],"next":null}'
}

# Rule V5.
@test "jobs reports an unreadable flow as a failure, not as a usage error" {
    require_command sqlite3
    create 'chain(["x"])'
    sqlite3 "${JOBQUEUE_DSN#sqlite:}" \
        "UPDATE jobqueue_kv SET value = x'02' WHERE hex(key) LIKE '66%' AND length(key) = 37"
    assert_error 1 'is damaged or was written by a later version' jobs "$id"
}

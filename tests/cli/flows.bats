# SPDX-License-Identifier: MIT
#
# The commands flow and flows, and flow ids in other commands (rules V1, V2, V5, V6).

load helpers

# create KIND LINE...: creates a flow and sets $id
create() {
    local kind=$1
    shift
    id=$(printf '%s\n' "$@" | "$JOBQUEUE_BIN" flow "$kind")
}

@test "a graph fails, is retried by its id and finishes" {
    create graph '{"callback": "then", "name": "end"}' '' \
        '{"key": "b", "name": "second", "after": ["a"]}' '{"key": "a", "name": "first", "tries": 1}'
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
    run_jobqueue 0 dead --json
    assert_stdout_contains "\"flow_id\":\"$id\""
    run_jobqueue 0 retry "$id"
    assert_stdout '1 retried'
    run_jobqueue 0 work --exec=true --stop-when-empty
    assert_stdout_contains first second end
    run_jobqueue 0 wait "$id" --json
    assert_stdout_contains '"kind":"graph","name":"second","queue":"default","state":"done"'
}

@test "retry explains that a cleared flow has no dead jobs" {
    create chain '{"name": "cleared"}'
    run_jobqueue 0 clear default --force
    run_jobqueue 1 retry "$id"
    assert_stdout '0 retried, 1 flow without dead jobs'
    assert_stderr_contains "flow \"$id\" has no dead jobs"
}

@test "flows lists pages, and cancel takes a flow id" {
    create chain '{"name": "old"}'
    create batch '{"name": "new", "queue": "mail"}'
    run_jobqueue 0 cancel "$id"
    run_jobqueue 0 flows --limit=1
    assert_stdout_contains "$id" batch cancelled mail
    run_jobqueue 0 flows --after="$id" --json
    assert_stdout_contains '"name":"old"' '"next":null'
    run_jobqueue 0 flows other --json
    assert_stdout '{"flows":[],"next":null}'
}

@test "flow with an idempotent id is created once" {
    id=$("$JOBQUEUE_BIN" flow chain --id=order-42 <<<'{"name": "x"}')
    run_jobqueue 0 flow chain --id=order-42 --idempotent <<<'{"name": "x"}'
    assert_stdout "$id"
    assert_error 1 'belongs to flow' flow chain --id=order-42 <<<'{"name": "x"}'
}

@test "flow rejects invalid input and stores nothing" {
    assert_error 2 'must be chain, batch or graph' flow tree </dev/null
    assert_error 2 'cycle: "a" after "a"' flow graph <<<'{"key": "a", "name": "x", "after": ["a"]}'
    assert_error 2 'line 2: the members of a chain' flow chain <<<$'{"name": "x"}\n{"name": "x", "key": "k"}'
    assert_error 2 'precede the members' flow batch <<<$'{"name": "x"}\n{"name": "x", "callback": "then"}'
    assert_error 2 '"after" must be a list' flow graph <<<'{"key": "a", "name": "x", "after": "b"}'
    run_jobqueue 0 flows --json
    assert_stdout '{"flows":[],"next":null}'
}

# Rule V5.
@test "jobs reports an unreadable flow as a failure, not as a usage error" {
    require_command sqlite3
    create chain '{"name": "x"}'
    sqlite3 "${JOBQUEUE_DSN#sqlite:}" \
        "UPDATE jobqueue_kv SET value = x'02' WHERE hex(key) LIKE '66%' AND length(key) = 37"
    assert_error 1 'is damaged or was written by a later version' jobs "$id"
}

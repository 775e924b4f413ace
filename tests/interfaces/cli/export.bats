# SPDX-License-Identifier: MIT
#
# Exporting jobs with `show --raw` and importing them with `push --raw`.

load helpers

# Creates the dead job "broken", whose body is a truncated MessagePack map.
create_undecodable_job() {
    require_command sqlite3
    push report '{"n":7}' --id=broken --queue=q --tries=2 --context=k=v --priority=5 --version=3
    sqlite3 store.db "UPDATE jobqueue_job SET body = x'81a16e'"
    run_worker cat --queue=q
}

@test "a MessagePack body survives export and import unchanged (rule A5)" {
    # MessagePack encodes 10 as the byte 0x0a, which must not be stripped as a trailing newline.
    for payload in '{"a":[1,{"$bytes":"AAEK"}]}' 10 null; do
        jobqueue show "$(jobqueue push a "$payload")" --raw >original
        jobqueue show "$(jobqueue push a --raw <original)" --raw >copy
        [ -s original ]
        cmp original copy
    done
}

@test "a JSON body is stored unchanged (rule A8)" {
    for body in 5 '{"a" : 1}' '"x"'; do
        run_jobqueue 0 show "$(jobqueue push a --raw <<<"$body")" --raw
        assert_stdout "$body"
    done
    run_jobqueue 0 push - <<<'{"name":"j","raw":{"$bytes":"eyJhIiA6IDF9"},"format":"json","id":"j1"}'
    assert_stdout j1
    run_jobqueue 0 show j1 --raw
    assert_stdout '{"a" : 1}'
}

@test "push NAME --raw rejects a body that is neither MessagePack nor JSON" {
    printf '[1' >body
    assert_usage_error 'payload' push a --raw <body
}

@test "push --raw rejects conflicting arguments" {
    assert_usage_error 'unexpected argument "1"' push a 1 --raw
    assert_usage_error 'push - does not accept --raw' push - --raw
    assert_usage_error 'does not accept --context' push --raw --context=a=b
}

@test "push --raw without a name accepts the same input as push -" {
    run_jobqueue 0 push --raw </dev/null
    assert_silent
    run_jobqueue 0 push --raw <<<'{"name":"a"}'
}

@test "push --raw rejects invalid raw and format members" {
    for members in '"raw":"x"' '"raw":{"$bytes":"#"}' '"raw":{"$bytes":""}' '"format":"json"' \
        '"payload":1,"raw":{"$bytes":""}' '"raw":{"$bytes":"AQ=="},"raw":{"$bytes":"AQ=="}' \
        '"raw":{"$bytes":"AQ=="},"format":"xml"'; do
        run_jobqueue 1 push --raw <<<"{\"name\":\"a\",$members}"
        assert_stdout ''
        assert_stderr_contains 'error: line 1: '
    done
}

@test "an exported idempotent job is imported under a new id" {
    push a 1 --id=once --idempotent --idempotent-for=60 --track
    jobqueue show once --raw --json >job.json
    run_jobqueue 0 push --raw --json <job.json
    assert_stdout_contains '"stored":true'
}

@test "an undecodable job is dead and can be exported (rule A7)" {
    create_undecodable_job
    assert_job broken '"reason":"undecodable"' '"payload":null' '"payload_error":"'
    [ "$(jobqueue show broken --raw | od -An -tx1 | tr -d ' \n')" = 81a16e ]
    run_jobqueue 0 show broken --raw --json
    assert_stdout '{"name":"report","queue":"q","version":3,"priority":5,"tries":2,"context":{"k":"v"},"format":"msgpack","raw":{"$bytes":"gaFu"}}'
}

@test "an undecodable job is only imported after it has been repaired (rule A4)" {
    create_undecodable_job
    jobqueue show broken --raw --json >broken.json
    run_jobqueue 1 push --raw <broken.json
    assert_stdout ''
    assert_stderr_contains 'line 1: ' 'payload'

    sed 's/gaFu/gaFuBw==/' broken.json >repaired.json
    run_jobqueue 0 push --raw <repaired.json
    assert_job "$output" '"name":"report"' '"queue":"q"' '"version":3' '"priority":5' '"tries":2' \
        '"context":{"k":"v"}' '"payload":{"n":7}' '"state":"ready"'

    { jobqueue show broken --raw && printf '\007'; } >repaired.body
    run_jobqueue 0 push report --raw --queue=q <repaired.body

    # The id can be reused once the dead job is deleted (rule B5).
    jobqueue delete broken
    run_jobqueue 0 push --raw --id=broken <repaired.json
    assert_stdout broken

    write_script print-payload <<<'cat; echo'
    run_worker ./print-payload --queue=q
    assert_stdout_contains '{"n":7}' 'Ran 3 jobs'
}

@test "an exported job keeps its due time" {
    due=$(date -u -d "30 days" +%FT%T.000Z)
    push report --id=later --at="$due"
    jobqueue show later --raw --json >later.json
    run_jobqueue 0 push --raw <later.json
    assert_job "$output" '"state":"delayed"' "\"available_at\":\"$due\""
}

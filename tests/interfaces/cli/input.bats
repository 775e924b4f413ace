# SPDX-License-Identifier: MIT
#
# Input as people type it and as their editors save it (rule A12).

load helpers

BOM=$'\xef\xbb\xbf'

@test "a DSN from a Windows file selects the same store (rule A12)" {
    push first
    JOBQUEUE_DSN=$JOBQUEUE_DSN$'\r' push second
    JOBQUEUE_DSN_OTHER="$BOM $JOBQUEUE_DSN"$'\r\n' push third --dsn=$'other\r'
    run_jobqueue 0 jobs default
    assert_stdout_contains first second third
}

@test "a variable with only a line end is not set (rule A12)" {
    JOBQUEUE_DSN=$'\r' assert_error 2 'there is no store at' status
    JOBQUEUE_DSN_OTHER=$'\r' assert_error 2 'is not configured' push a --dsn=other
}

@test "JSON Lines may have byte order marks and CRLF (rule A12)" {
    printf '%s\r\n' "$BOM" '{"name": "a"}' "$BOM"'{"name": "b"}' '' >jobs.jsonl
    run_jobqueue 0 push - --json <jobs.jsonl
    assert_stdout_contains '"pushed":2'
}

@test "a JSON payload may have a byte order mark (rule A12)" {
    printf '%s{"invoice": 7}\r\n' "$BOM" >payload.json
    push a --raw <payload.json
    push b "$(<payload.json)"
    run_jobqueue 0 jobs --arg=invoice=7 --json
    assert_stdout_contains '"name":"a"' '"name":"b"'
}

@test "the error for a file in UTF-16 names the encoding that is needed (rule A12)" {
    printf '\xff\xfe{\0}\0' >payload.json
    assert_error 2 'not UTF-8' push a --raw <payload.json
}

@test "ids may come from a file with CRLF (rule A12)" {
    push a --id=first
    push a --id=second
    printf '%s\r\n' "${BOM}first" second | xargs "$JOBQUEUE_BIN" cancel >stdout.txt
    grep '^2 cancelled' stdout.txt
}

@test "a list of queues may have spaces (rule A12)" {
    push a --queue=high
    push b --queue=low
    run_worker true --queue='high, low'
    run_jobqueue 1 jobs --state=ready
}

@test "every option takes the same times (rule A12)" {
    local day time option
    export TZ=CET-1
    day=$(date -d '+30 days' +%F)
    push moved --id=moved --delay=1h
    for time in "$day 10:00" "${day}T10:00:00" "$day 10:00:00 CET" "${day}T10:00:00+0100" \
        "$day 10:00:00 +0100" "$day 10:00:00+01" "${day}T09:00Z" "$day 09:00:00 utc"; do
        run_jobqueue 0 show "$(jobqueue push a --at="$time")" --json
        assert_stdout_contains "${day}T09:00:00"
        jobqueue reschedule moved --delay=1h
        jobqueue reschedule moved --at="$time"
        run_jobqueue 0 show moved --json
        assert_stdout_contains "${day}T09:00:00"
        for option in expires retry-until; do
            run_jobqueue 0 show "$(jobqueue push a --$option="$time")"
            assert_stdout_contains "$day 10:00:00 CET"
        done
        run_jobqueue 0 cancel --older-than="$time" --dry-run
    done
}

@test "reschedule refuses the times that a push refuses (rule F14)" {
    local at
    at=@$(date -d '+11 years' +%s)
    push a --id=job --delay=1h
    assert_error 2 'within ten years' push a --at="$at"
    assert_error 2 'within ten years' reschedule job --at="$at"
}

@test "a schedule's time zone may be utc (rule A12)" {
    run_jobqueue 0 schedule nightly report --cron='0 2 * * *' --timezone=utc
    run_jobqueue 0 schedule
    assert_stdout_contains '(UTC)'
}

@test "an argument may be set to True, and to a time with a short offset (rule A12)" {
    # shellcheck disable=SC2016
    push a '{"urgent": false, "due": {"$time": "2020-01-01T00:00:00Z"}}' --id=job
    run_worker false --tries=1
    run_jobqueue 0 retry job --set=urgent=True --set=due=2030-01-01T10:00:00+0100
    run_jobqueue 0 show job --json
    assert_stdout_contains '"urgent":true' '2030-01-01T10:00:00+01:00'
}

@test "a command that changes jobs refuses an age without a unit (rule F7)" {
    local command
    push a --id=job
    for command in 'delete --force' retry cancel 'move --to=other'; do
        # shellcheck disable=SC2086
        assert_usage_error 'needs a unit' $command --state=waiting --older-than=0.001
        # shellcheck disable=SC2086
        assert_usage_error 'needs a unit' $command --state=waiting --newer-than=7
    done
    run_jobqueue 0 jobs default --state=ready --newer-than=3600
    run_jobqueue 0 cancel --newer-than=1w
    assert_stdout_contains '1 cancelled'
}

@test "the cursor of the next page can be pasted into a shell (rule A12)" {
    push a --queue="Ada's mail"
    push b --queue="Ada's mail"
    run_jobqueue 0 jobs --state=ready --limit=1
    # shellcheck disable=SC2154 # bats sets stderr
    eval "run_jobqueue 0 jobs --state=ready --limit=1 ${stderr##* use }"
    grep ' b ' stdout.txt
}

@test "the command that resumes a queue can be pasted into a shell (rule A12)" {
    local queue command
    # shellcheck disable=SC2016
    for queue in 'a b; $c' -x; do
        jobqueue pause --force -- "$queue"
        jobqueue pause --all
        run_jobqueue 1 resume --all
        command=${stderr##* run \"}
        eval "${command%\"}"
        jobqueue pause --all
        run_jobqueue 0 resume --all
    done
}

@test "doctor quotes the values of its commands (rule A12)" {
    echo "{\"name\": \"a\", \"payload\": \"$(printf '%0200000d' 0)\"}" | push - --queue='big mail'
    jobqueue pause 'big mail' --name='App\Jobs\Send' --exact-name
    run_jobqueue '[03]' doctor
    assert_stdout_contains "--queue='big mail' --larger-than" "--name='App\\Jobs\\Send'"
}

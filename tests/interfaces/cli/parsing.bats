# SPDX-License-Identifier: MIT
#
# Parsing of commands and options: syntax, aliases, validation and suggestions.

load helpers

@test "an unknown command suggests a similar one" {
    assert_usage_error 'did you mean "work"' wrok
    assert_usage_error 'did you mean "failed"' queue:faild
    assert_usage_error 'did you mean "restart"' queue:restrat
    assert_usage_error 'did you mean "migrate"' migr
    assert_usage_error 'did you mean "queue:flush"' flush
}

@test "the names that other queues use lead to ours" {
    assert_usage_error 'did you mean "work"' worker
    assert_usage_error 'did you mean "jobs"' list
    assert_usage_error 'use --tries' push a --retries=2
    assert_usage_error '"replace" for --on-duplicate' push a --debounce=2
}

@test "a missing, dissimilar or ambiguous command refers to the help" {
    assert_usage_error 'no command given'
    for command in xyzzy-plugh nope halt res; do
        assert_usage_error "unknown command \"$command\"; run \"jobqueue help\" for a list" "$command"
    done
}

@test "commands have aliases and accept the queue: prefix" {
    run_jobqueue 0 queue:stats
    for alias in queue:table queue:migrate; do
        run_jobqueue 0 "$alias"
        assert_stdout_contains 'up to date'
    done
    assert_usage_error 'unknown command "table"' table
    for command in pause resume continue restart cancel clear monitor prune-failed failed; do
        run_jobqueue 0 "queue:$command" --help
        assert_stdout_contains 'Usage: '
    done
}

@test "the number of arguments is checked" {
    assert_usage_error 'show needs ID' show
    assert_usage_error 'wait needs ID' wait
    assert_usage_error 'capacity needs QUEUE' capacity
    assert_usage_error 'show: unexpected argument "b"' show a b
}

@test "options take their value after = or as the next argument, and -- ends them" {
    run_jobqueue 0 push a --json --delay=1.5 --tries 5 -- '{"x":1}'
    assert_stdout_contains '"stored":true'
    run_jobqueue 0 push a --context=a=b=c --context d=
}

@test "a negative number is an argument" {
    run_jobqueue 0 push a -5
}

@test "only global options may precede the command" {
    run_jobqueue 0 --dsn=memory: queue:push a
    assert_usage_error 'must come after the command' --limit=3 jobs
}

@test "an unknown option suggests a similar one" {
    assert_usage_error 'did you mean --limit?' jobs q --limt=3
    assert_usage_error 'did you mean --older-than?' jobs --state=dead --older=3
    assert_usage_error 'unknown option --xyzzy-plugh' jobs q --xyzzy-plugh=3
    assert_usage_error 'unknown option -x' stats -x
}

@test "a misplaced option names the command that accepts it" {
    assert_usage_error 'an option of "retry"' stats --fresh
    assert_usage_error 'an option of "stats"' status q --max=1 --minutes=3
    assert_usage_error 'an option of "stats"' jobs --watch
    assert_usage_error 'an option of "push", "schedule"' stats --context=a=b
    assert_usage_error 'an option of "push", "show"' stats --raw
    assert_usage_error 'an option of "work"' push a --processes=3
    assert_usage_error 'an option of "work"' stats --reload
    assert_usage_error 'an option of "jobs"' stats --state=ready
    assert_usage_error 'an option of "pause"' resume mail --ttl=3
    assert_usage_error 'an option of "cancel"' retry a --hard
    assert_usage_error 'an option of "status"' stats --max-age=3
}

@test "options of the DSN, a handler or another binding are recognised" {
    assert_usage_error '--dsn="...?read_timeout=..."' push a --read-timeout=3
    assert_usage_error 'registering the handler' work --maps=array
    assert_usage_error '--app in this program; it is an option of python -m jobqueue' \
        work --app=shop.jobs:worker
}

@test "missing, empty and unexpected values are rejected" {
    assert_usage_error 'needs a value: --limit=N' jobs q --limit
    assert_usage_error 'needs a value' jobs q --limit --json
    assert_usage_error 'takes no value' stats --json=1
    assert_usage_error 'must not be empty' stats --dsn=
    assert_usage_error 'option --exec must not be empty' work --exec=
}

@test "integers are parsed strictly" {
    for value in 0 1001 -1 1.5 1e2 ' 3' 3x '' 0x10 99999999999999999999; do
        assert_usage_error "option \"--limit\" must be an integer from 1 to 1000, got \"$value\"" \
            jobs q --limit="$value"
    done
    for value in -1 1.5 x '' 1e3 9999999999999999; do
        assert_usage_error 'integer from 0' capacity q "$value"
    done
    assert_usage_error 'integer from 1 to 1440' stats --minutes=0
    assert_usage_error 'integer from 1 to 1440' stats --minutes=1441
}

@test "durations are parsed strictly" {
    for value in -1 x nan inf '' '1 5' 1e400 h 1h30 30m1h 1m1m -1h 1M '1 5m' 1..5h 4000d; do
        assert_usage_error 'a duration such as' jobs --state=dead --older-than="$value"
        assert_usage_error '--delay' push a --delay="$value"
    done
    assert_usage_error 'number of seconds' wait x --timeout=soon
    assert_usage_error 'number of seconds' status mail --max-age=x
    assert_usage_error 'number of hours' queue:prune-failed --hours=2y
    assert_usage_error 'ten years' pause mail --ttl=-1
    assert_usage_error 'ten years' delete --older-than=4000d
    assert_usage_error 'from 0.1' stats --watch --interval=0
    assert_usage_error 'from 0.1' stats --watch --interval=1ms
}

@test "durations accept units, and a bare number keeps the unit of its option" {
    for pair in 90=90 90s=90 15m=900 15min=900 1.5h=5400 1h30m=5400 2d=172800 1s500ms=1.5; do
        jobqueue pause --force q --ttl="${pair%=*}" --json | grep -E "\"ttl\":${pair#*=}(\.000|00)?[,}]"
    done
    push a --id=a --timeout=2m --backoff=10s,1m --expires=1h
    run_jobqueue 0 show a
    assert_stdout_contains 'timeout = 120' 'backoff = 10,60' 'expires = 3600'
    for value in 120 2h; do
        run_jobqueue 0 stats --minutes=$value
        assert_stdout_contains 'last 120 minutes'
    done
    jobqueue cancel a
    run_jobqueue 0 delete --hours=1
    assert_stdout '0 deleted'
    run_jobqueue 0 delete --hours=1ms
    assert_stdout '1 deleted'
}

@test "states, reasons, pairs and lists are validated" {
    assert_usage_error 'ready' jobs q --state=redy
    assert_usage_error 'attempts_exhausted' jobs --state=dead --reason=tired
    assert_usage_error 'KEY=VALUE' push a --context=trace
    assert_usage_error 'empty name' work --exec=true --queue=a,,b
}

@test "work suggests --processes for the --concurrency of other workers" {
    assert_usage_error 'did you mean --processes?' work --concurrency=4
}

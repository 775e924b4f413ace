# SPDX-License-Identifier: MIT
#
# The text that the commands print for people.

load helpers

# run_with_width COLUMNS ARGUMENTS: like run_on_terminal, and fails if a line is too long.
run_with_width() {
    require_command script
    NO_COLOR=1 capture 0 script -qec "stty cols $1; '$JOBQUEUE_BIN' $2 2>/dev/null" /dev/null
    [ "$(tr -d '\r' <stdout.txt | wc -L)" -le "$1" ] || fail "a line is too long"
}

@test "a table fits a narrow terminal without cutting names or words" {
    name='App\Domain\Billing\Jobs\SendMonthlyInvoiceReminder'
    push "laravel:$name" '{"customer":42}'
    write_script handler <<<'yes unreachable | head -n 20 | xargs >&2; exit 1'
    run_worker ./handler --tries=1
    for command in jobs queue:failed; do
        run_with_width 100 $command
        assert_stdout_contains " $name" 'arguments: customer=42' ' unreachable ...'
    done
}

@test "times have their zone" {
    push a --id=a --at=2035-01-01T00:00:00Z
    TZ=JST-9 run_jobqueue 0 show a
    assert_stdout_contains '2035-01-01 09:00:00 JST'
}

@test "show hides internals, unless --raw is given on a terminal" {
    run_jobqueue 0 push - --tries=0 --expires=2035-01-01T00:00:00Z \
        <<<'{"name":"laravel:Send","payload":{"$arguments":{"to":7},"body":"serialized"},"id":"a","record_starts_from":1,"context":{"$no_rerun":"x","trace":"1"}}'
    run_jobqueue 0 show a
    assert_stdout_contains to=7 'context    trace = 1' 'options    expires = 2035-01-01 00:00:00 UTC'
    refute_stdout_contains record_starts_from '$no_rerun' serialized laravel: tries version
    run_on_terminal 0 'show a --raw'
    assert_stdout_contains record_starts_from '$no_rerun' serialized
}

@test "a row has the size of a payload that the list does not read" {
    push a "{\"id\":7,\"text\":\"$(printf '%020000d' 0)\"}"
    run_jobqueue 0 jobs
    assert_stdout_contains '20.0 kB' id=7
}

@test "a running job is listed with its time, and only its queue is active" {
    push a --id=slow
    push a --queue=mial
    write_blocking_script handler
    start_jobqueue work --exec=./handler --lease=6
    wait_until jobqueue_prints 'running for ' show slow
    jobqueue jobs --state=running | grep -E '^slow .* running [0-9]+ m?s '
    run_jobqueue 0 stats default mial unused
    grep '^default .* active$' stdout.txt
    grep '^mial .* no worker$' stdout.txt
    grep '^unused .* idle$' stdout.txt
}

@test "workers shortens a long list of queues" {
    start_jobqueue work --exec=true --queue="$(seq -s, -f q%g 20)"
    wait_until jobqueue_prints 'q8 and 12 more' workers
    run_with_width 100 workers
}

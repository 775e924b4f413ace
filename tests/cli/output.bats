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
    for command in jobs dead; do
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
    push laravel:Send '{"$arguments":{"to":7},"body":"serialized"}' --id=a --tries=0 \
        --record-starts-from=1 --context='$eraser=x' --context=trace=1 --expires=2035-01-01T00:00:00Z
    run_jobqueue 0 show a
    assert_stdout_contains to=7 'context    trace = 1' 'options    expires = 2035-01-01 00:00:00 UTC'
    refute_stdout_contains record_starts_from '$eraser' serialized laravel: tries version
    run_on_terminal 0 'show a --raw'
    assert_stdout_contains record_starts_from '$eraser' serialized
}

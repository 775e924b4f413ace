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

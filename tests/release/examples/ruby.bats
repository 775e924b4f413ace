# SPDX-License-Identifier: MIT
# The example binding of doc/guides/bindings.md.
# bats file_tags=slow
load ../../helpers

setup() {
    cd "$BATS_TEST_TMPDIR"
    export JOBQUEUE_DSN=sqlite:$PWD/queue.db JOBQUEUE_LIBRARY=$BUILD/.libs/libjobqueue.so
}

run_ruby() { run -0 timeout 120 ruby -I "$ROOT/examples/ruby" "$@"; }

run_shop() {
    run_ruby "$ROOT/examples/ruby/shop.rb" push
    run_ruby "$ROOT/examples/ruby/shop.rb" work
}

run_case() {
    "$JOBQUEUE_BIN" push order "\"$1\"" "${@:2}"
    run_ruby "$BATS_TEST_DIRNAME/ruby_cases.rb"
}

# assert_lines PATTERN EXPECTED: EXPECTED is the matching lines of the output, joined by commas.
assert_lines() { [ "$(grep -E "$1" <<<"$output" | paste -sd,)" = "$2" ]; }

# assert_dead_job EXPECTED: the only dead job has this name, reason and class of error.
assert_dead_job() {
    run -0 ruby -rjson -e 'JSON.parse($stdin.read)["jobs"].each do |job|
        puts [job["name"], job["reason"], job.dig("last_error", "class")].join(" ")
    end' < <("$JOBQUEUE_BIN" jobs --state=dead --json)
    [ "$output" = "$1" ]
}

@test "a failed job is retried" {
    run_shop
    output_matches 'the mail server is down'
    assert_lines '^mailed' 'mailed ada@example.com'
}

@test "a step is not repeated after its child is killed" {
    run_shop
    output_matches SIGKILL
    assert_lines ' rows$' 'counting rows,rendered 42 rows'
}

@test "a saga is undone in reverse order, and dies of its step's error" {
    run_shop
    assert_lines '^cancelled' 'cancelled room 12,cancelled flight LH400'
    assert_dead_job 'trip.book not_retryable SoldOut'
}

@test "a subclass of an exception in dont_retry starts the undos" {
    run_case dont_retry
    assert_lines '^(charge|refund)$' charge,refund
    assert_dead_job 'order not_retryable KeyError'
}

@test "a wrapped failure of a step starts the undos" {
    run_case wrapped
    assert_lines '^(charge|refund)$' charge,refund
    assert_dead_job 'order attempts_exhausted IOError'
}

@test "a step whose result cannot be encoded is not repeated" {
    run_case unencodable
    assert_lines '^(charge|measure|refund)$' charge,measure
    assert_dead_job 'order not_retryable JobQueue::InvalidStepValue'
}

@test "a bug leaves the undos pending" {
    run_case bug
    assert_lines '^(charge|refund)$' charge
    assert_dead_job 'order attempts_exhausted NoMethodError'
}

@test "a nested step is refused" {
    run_case nested
    output_matches 'steps cannot be nested'
    assert_lines '^(charge|inner|refund)$' charge,refund
}

@test "a timeout is raised in the handler" {
    run_case timeout --timeout=1
    assert_dead_job 'order timed_out JobQueue::JobTimeout'
}

@test "a child can use threads and subprocesses" {
    run_case threads
    assert_lines '^joined$' joined
    assert_dead_job ''
}

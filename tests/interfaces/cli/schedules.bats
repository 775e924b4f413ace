# SPDX-License-Identifier: MIT
#
# The schedule and schedules commands.

load helpers

@test "schedule validates its arguments" {
    assert_usage_error 'schedule needs NAME' schedule --pause
    assert_usage_error 'give both NAME and JOB' schedule nightly --cron=@daily
    assert_usage_error 'only one of' schedule nightly --pause --remove
    assert_usage_error 'exactly one of' schedule nightly report
    assert_usage_error 'has 4 fields' schedule nightly report --cron='* * * *'
    assert_usage_error 'unknown time zone "Berlin"' schedule --cron=@daily --timezone=Berlin
    assert_usage_error 'does not accept --id' schedule nightly report --every=5 --id=a
}

@test "schedule previews a timing" {
    run_jobqueue 0 schedule --cron='0 9 1 1 *' --timezone=Asia/Tokyo --next=1 --json
    assert_stdout_contains '{"runs":["' '-01-01T00:00:00'
}

@test "schedule creates, controls and removes a schedule (rules T3, T5)" {
    run_jobqueue 0 schedule nightly report '{"a":1}' --cron=@yearly --queue=reports
    assert_stdout 'nightly: created'
    run_jobqueue 0 schedule nightly report '{"a":1}' --cron=@yearly --queue=reports --json
    assert_stdout '{"name":"nightly","result":"unchanged"}'
    run_jobqueue 0 schedule nightly --next=2
    assert_stdout_contains ':00'
    run_jobqueue 0 schedule nightly --pause
    run_jobqueue 0 schedule
    assert_stdout_contains '@yearly (UTC)' paused
    run_jobqueue 0 schedule nightly --run
    run_jobqueue 0 jobs reports --json
    assert_stdout_contains '"payload":{"a":1}' '"schedule":"nightly"'
    run_jobqueue 0 schedule nightly --resume
    run_jobqueue 0 schedule --queue=reports --json
    assert_stdout_contains '"paused":false'
    run_jobqueue 0 schedule nightly --remove
    run_jobqueue 1 schedule nightly --remove
    run_jobqueue 0 schedule --json
    assert_stdout '{"schedules":[]}'
}

# SPDX-License-Identifier: MIT
#
# Selecting jobs with a filter (rule F7).

load helpers

@test "jobs lists all queues and states under their display names" {
    push 'laravel:App\Mail' --id=first --tags=user:4 --queue=mail --delay=60
    push report --id=second --tags=user:4
    push report --id=third --tags=user:42
    jobqueue cancel second --quiet
    run_jobqueue 0 jobs --tag=user:4
    assert_stdout_contains first delayed second
    grep ' dead .* cancelled' stdout.txt
    refute_stdout_contains third laravel:
}

@test "cancel by filter asks for confirmation on a terminal and shows progress" {
    push_many 30 '{"name":"a"}'
    run_on_terminal 1 'cancel --name=a' <<<n
    assert_stdout_contains 'wait for or end with their members' '30 jobs? [y/N]' 'nothing was cancelled'
    run_on_terminal 0 'cancel --name=a' <<<y
    grep -q 'cancelling \[#*\.*\] [0-9]* of 30' stdout.txt
    assert_stdout_contains '30 cancelled'
}

@test "cancel and delete by argument say that they miss encrypted jobs" {
    push a
    for command in cancel delete; do
        run_jobqueue 0 $command --arg customer=7
        assert_stderr_contains 'encrypted jobs and hidden arguments are selected only by --tag'
    done
}

@test "a script needs --force to delete jobs that are not dead" {
    push a
    assert_usage_error 'needs --force' delete --state=any --name=a
    run_jobqueue 0 delete --state=any --name=a --force
    assert_stdout '1 deleted'
}

@test "delete by tag says that it selects only dead jobs" {
    push a --tags=user:4
    run_jobqueue 0 delete --tag=user:4
    assert_stderr_contains '--state=any'
}

@test "an action that finds nothing in its default state names the others" {
    push a --id=a --tags=user:4
    jobqueue cancel a
    run_jobqueue 0 retry --tag=user:4
    assert_stderr_contains '--reason=cancelled'
    run_jobqueue 0 cancel --tag=user:4
    assert_stderr_contains '--state=any'
}

@test "no part of a selection is ignored" {
    push a --id=a
    assert_usage_error 'only once' cancel --name=b --name=a
    assert_usage_error 'more than 0' cancel --newer-than=0
    assert_usage_error 'not both' cancel a --name=b
    assert_job a '"state":"ready"'
}

@test "an age may be a time with its UTC offset" {
    push a --id=first
    run_jobqueue 0 jobs --newer-than='2020-01-01 10:00:00+01:00' --older-than=2999-01-01T00:00:00Z
    run_jobqueue 1 jobs --older-than=@0
    run_jobqueue 1 jobs --newer-than=2999-01-01T00:00:00Z
    assert_usage_error 'UTC offset' cancel --newer-than=yesterday
    run_jobqueue 0 cancel --newer-than=2020-01-01T00:00:00Z
    assert_job first '"state":"dead"'
}

@test "an age without an offset is a local time, as jobs prints it" {
    push a
    local in_an_hour=$(($(date +%s) + 3600))
    for format in '%F %R' '%FT%T' '%F %T %Z'; do
        TZ=EST5 run_jobqueue 0 jobs --older-than="$(TZ=EST5 date -d "@$in_an_hour" "+$format")"
    done
    run_jobqueue 0 jobs --newer-than=2020-01-01
    assert_usage_error 'local time' jobs --newer-than=2020-02-30
    TZ=EST5 assert_usage_error 'local time' jobs --newer-than='2020-01-01 10:00:00 CET'
}

@test "a size has a unit" {
    push a "\"$(printf '%01010d' 0)\"" --id=large
    run_jobqueue 0 jobs --larger-than=1kB
    assert_stdout_contains large
    run_jobqueue 1 jobs --larger-than=1KiB
    assert_usage_error 100kB jobs --larger-than=big
}

@test "jobs shows the tags of waiting jobs" {
    push a --tags=user:4,shop:7
    run_jobqueue 0 jobs default
    assert_stdout_contains user:4,shop:7
}

@test "workers lists the running jobs with their start" {
    write_script handler <<<'sleep 600'
    push a --id=hanging
    start_jobqueue work --exec=./handler --lease=3 --drain=0.1
    wait_until jobqueue_prints hanging workers
}

# Rule A10.
@test "--arg selects by an argument, which lists and show present" {
    push a '{"$arguments": {"customer": 42, "to": ["ada", "bob"]}, "body": "O:3"}' --id=first
    push a '{"customer": 421}' --id=second
    run_jobqueue 0 jobs --arg customer=42
    assert_stdout_contains first 'customer=42 to=[ada,bob]'
    refute_stdout_contains second
    run_jobqueue 0 show first
    assert_stdout_contains 'arguments  customer=42'
    refute_stdout_contains O:3
    assert_usage_error NAME=VALUE cancel --arg customer
}

@test "only an export has the sensitive entries of a payload" {
    push a '{"password": "swordfish"}' --id=a --sensitive=password
    jobqueue show a --raw --json >export.json
    jobqueue push - <export.json
    for command in 'show a' 'show a --json' jobs 'jobs --json'; do
        # shellcheck disable=SC2086 # the command has several words
        run_jobqueue 0 $command
        refute_stdout_contains swordfish
    done
    jobqueue show a --raw | grep -q swordfish
}

@test "every action treats an empty selection, an unknown id and a dry run alike" {
    push report --id=listed --delay=60
    # shellcheck disable=SC2086 # the action has several words
    for action in cancel retry delete 'move --to=other'; do
        run_jobqueue 0 $action --state=delayed --tag=nobody --force
        run_jobqueue 1 $action typo
        assert_stderr_contains 'job "typo": it does not exist'
        assert_stdout_contains ', 1 skipped'
        for selection in listed --state=delayed; do
            run_jobqueue 0 $action $selection --dry-run
            grep -E '^listed +report +default +delayed' stdout.txt
        done
    done
    assert_job listed '"state":"delayed"' '"queue":"default"'
}

@test "forget is delete, which says that it changes only the store" {
    push a --id=a
    run_jobqueue 0 forget a
    assert_stdout '1 deleted'
    assert_stderr_contains 'like queue:clear'
}

# Rule F8.
@test "a search finds an address in a URL" {
    push a '"https://example.org/?to=ada%40example.com&discount=5%"' --id=first
    push a '"https://example.org/?to=x%2Bada%40example.com"' --id=second
    run_jobqueue 0 jobs --search=ada@example.com
    assert_stdout_contains first
    refute_stdout_contains second
}

@test "a credential is masked in a list, is not suggested, and survives an edit (rule P5)" {
    push a '{"user": 1, "apiKey": "swordfish"}' --id=a --delay=60
    run_jobqueue 0 jobs --arg=apiKey=swordfish
    assert_stdout_contains 'user=1 apiKey=(hidden)'
    run_jobqueue 0 jobs --breakdown --json
    assert_stdout_contains user=1
    refute_stdout_contains apiKey
    run_jobqueue 0 retry a --set=user=2
    run_jobqueue 0 show a --raw
    assert_stdout_contains swordfish
}

@test "a search says that it finds only whole values of done jobs (rule P6)" {
    push mail '{"to":"ada@example.com","sms_code":4938}'
    run_jobqueue 0 work --exec=true --stop-when-empty
    run_jobqueue 1 jobs --search=@example.com
    assert_stderr_contains 'whole value, and not by a part'
    run_jobqueue 1 jobs --arg sms_code=4938
    assert_stderr_contains 'keeps no codes or credentials'
    run_jobqueue 0 delete --state=any --search=@example.com --force
    assert_stdout_contains '0 deleted'
    assert_stderr_contains 'whole value, and not by a part'
}

@test "show masks a credential, and --raw exports it (rule P5)" {
    push login '{"password":"swordfish"}' --id=first --track
    run_jobqueue 0 work --exec=cat --stop-when-empty
    run_jobqueue 0 show first
    assert_stdout_contains '{"password":"(hidden)"}'
    refute_stdout_contains swordfish
    run_jobqueue 0 show first --raw
    assert_stdout_contains swordfish
}

# SPDX-License-Identifier: MIT
#
# The help command and the manual page.

load helpers

@test "help lists the commands and the global options" {
    for argument in help --help; do
        run_jobqueue 0 "$argument"
        assert_stdout_contains '  retry ' '--no-color'
    done
}

@test "help and the manual page group the commands by task" {
    jobqueue help | sed -n '/^Pause and limit jobs:/,/^$/p' | grep '^  resume '
    jobqueue help --man | sed -n '/^.Sh PAUSE AND LIMIT JOBS/,/^.Sh/p' | grep '^.Ss resume '
}

@test "every command has an example that parses, in the help and the manual page" {
    jobqueue help >overview
    jobqueue help --man >manual
    [ "$(command_names | wc -l)" = "$(grep -c '^.Ss ' manual)" ]
    for command in $(command_names); do
        example=$(jobqueue help "$command" | sed -n 's/^  \$ //p')
        [[ $example == "jobqueue $command"* ]] || fail "$command has no example"
        grep -F "$example" overview
        grep -Fx "$example" manual
        capture 0 eval "$example --help"
        case $command in
        work | serve | clear | copy) ;; # these need a program, terminal or server
        *) capture '[013]' eval "$example" ;;
        esac
    done
}

@test "help shows the options of one command" {
    run_jobqueue 0 help queue:work
    assert_stdout_contains '--exec=PROGRAM' '--max-time=DURATION' 'default 128'
    refute_stdout_contains '--priority'
    run_jobqueue 0 push --help
    assert_stdout_contains '--priority=N'
    refute_stdout_contains '--max-time'
    assert_usage_error 'unknown command "nothing"' help nothing
}

@test "help lists the common options of work before the advanced ones" {
    jobqueue help work >help
    sed -n '/^Options:/,/^$/p' help | grep '^  --' >common
    [ "$(wc -l <common)" -le 16 ]
    grep -q -e '--processes=N' common
    sed -n '/^Advanced options:/,/^$/p' help | grep -q -e '--prefetch=N'
}

@test "help says how to turn off a flag that is on by default" {
    run_jobqueue 0 help work
    assert_stdout_contains 'default true; turn it off with --check-connections=false'
    refute_stdout_contains '--once=false'
}

@test "help names blocked jobs among those that clear deletes and status counts" {
    for command in clear status; do
        run_jobqueue 0 help "$command"
        assert_stdout_contains blocked
    done
}

@test "help explains that --stop-when-empty does not wait for retries (rule G3)" {
    run_jobqueue 0 help work
    assert_stdout_contains 'without waiting for delayed jobs or retries' 'above the longest backoff'
}

@test "--version lists the drivers" {
    run_jobqueue 0 help version
    assert_stdout_contains 'jobqueue 0.' 'sqlite' 'memory'
    run_jobqueue 0 --version
    assert_stdout_contains 'jobqueue 0.'
    run_jobqueue 0 --version --json
    assert_stdout_contains '{"version":"0.' '"runtime":null}'
}

@test "help options lists options with their scopes and defaults" {
    run_jobqueue 0 help options
    assert_stdout_contains 'max_time (worker)' 'default 60' 'queue (connection, push, schedule)'
    run_jobqueue 0 help options --json
    assert_stdout_contains '{"options":[{"name":"queue"' '"scopes":["worker","handler","push","schedule"]'
}

@test "the manual page passes mandoc's lint" {
    require_command mandoc
    jobqueue help --man >jobqueue.1
    capture 0 mandoc -T lint jobqueue.1
    assert_silent
}

@test "the migration guide only mentions options that exist" {
    for command in $(command_names); do jobqueue help "$command"; done |
        grep -oE '^  --[a-z-]+' | tr -d ' ' | sort -u >existing
    # The second column of each table has jobqueue's equivalent of another queue's feature.
    awk -F'|' '/^\|/ { print $3 }' "$SOURCE_DIR/doc/switching/other.md" |
        grep -oE -e '--[a-z][a-z-]+' | sort -u >mentioned
    [ -s mentioned ]
    capture 0 comm -23 mentioned existing
    assert_stdout ''
}

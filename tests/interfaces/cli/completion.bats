# SPDX-License-Identifier: MIT
#
# The bash and zsh completion scripts.

load helpers

load_bash_completion() {
    jobqueue help --completion=bash >completion.bash
    # shellcheck disable=SC1091
    source ./completion.bash
    # shellcheck disable=SC2317 # the builtin fails outside an interactive completion
    compopt() { :; }
}

# assert_bash_completes LINE CANDIDATE...
assert_bash_completes() {
    COMP_LINE=$1 COMP_POINT=${#1} _jobqueue || true # bash ignores the function's status
    [ "${COMPREPLY[*]}" = "${*:2}" ] || fail "\"$1\" was completed with: ${COMPREPLY[*]}"
}

# assert_zsh_completes ARGUMENTS EXPECTED
assert_zsh_completes() {
    output=$(timeout 40 "$ZSH" -f "$BATS_TEST_DIRNAME/fixtures/complete.zsh" \
        "$ZSH" "$TEST_DIR" "$1" "$2" 2>&1 3>&- | tr -d '\0')
    assert_stdout_contains "$2"
}

@test "an unsupported shell is rejected" {
    assert_usage_error 'must be bash or zsh' help --completion=fish
}

@test "bash completes commands and aliases" {
    load_bash_completion
    assert_bash_completes 'jobqueue wo' work workers
    assert_bash_completes 'jobqueue --json wor' work workers
    assert_bash_completes 'jobqueue queue:fl' flows flush
    assert_bash_completes 'jobqueue queue:fai' failed
    assert_bash_completes '/usr/bin/jobqueue migr' migrate
    assert_bash_completes 'jobqueue work '
}

@test "bash completes the options of the current command" {
    load_bash_completion
    assert_bash_completes 'jobqueue jobs q --st' --state=
    assert_bash_completes 'jobqueue failed --rea' --reason=
    assert_bash_completes 'jobqueue work --max-t' --max-time=
    assert_bash_completes 'jobqueue push a --max-t'
    for command in $(command_names); do
        assert_bash_completes "jobqueue $command --qui" --quiet
    done
}

@test "bash completes option values" {
    load_bash_completion
    assert_bash_completes 'jobqueue jobs q --state=de' delayed dead
    assert_bash_completes 'jobqueue queue:jobs q --state=rea' ready
    assert_bash_completes 'jobqueue jobs q --state=b' blocked
    assert_bash_completes 'jobqueue work --output=js' json
    assert_bash_completes 'jobqueue push a --unique-scope=un' until_done until_started
    assert_bash_completes 'jobqueue retry --reason=un' undecodable unknown_name unsupported_version undo_failed
}

@test "zsh completes commands, options and values" {
    ZSH=${JOBQUEUE_TEST_ZSH:-zsh}
    require_command "$ZSH"
    jobqueue help --completion=zsh >_jobqueue
    assert_zsh_completes 'migr' 'migrate'
    assert_zsh_completes 'stats --min' '--minutes'
    assert_zsh_completes 'jobs q --state=del' '--state=delayed'
}

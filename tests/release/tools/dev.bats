# SPDX-License-Identifier: MIT
# ./dev rejects invalid arguments before it installs, builds or removes anything.
load ../../helpers

# Runs each test in a copy of the scripts that is not a git clone.
setup() {
    cd "$BATS_TEST_TMPDIR"
    mkdir tools dist
    cp "$ROOT/dev" .
    cp -R "$ROOT/tools/dev" "$ROOT/tools/package" tools/
    touch dist/existing-release
}

teardown() { [ -e "$BATS_TEST_TMPDIR/dist/existing-release" ]; }

@test "building a release requires a git clone" {
    for command in './dev package' './dev matrix zts' 'tools/package/source dist'; do
        run -1 $command
        output_matches 'is not a git clone'
        [[ $output != *fatal:* ]]
    done
}

@test "an unknown matrix environment is reported with the allowed ones" {
    run -2 ./dev matrix nope
    output_matches 'unknown environment "nope" \(allowed: routes bookworm trixie zts .*mysql-8.4'
}

@test "an unknown suite is reported with the allowed ones" {
    run -2 ./dev test nope
    output_matches 'unknown suite "nope" \(allowed: .*unit .*--all'
}

@test "a path that is not a test file is reported with an example" {
    for file in tests/interfaces/cli/nope.bats tools/dev/common.sh; do
        run -2 ./dev test $file
        output_matches "unknown test file \"$file\" .*such as tests/"
    done
}

@test "an unknown option of the cost check is reported with the allowed one" {
    run -2 ./dev costs --nope
    output_matches 'unknown option "--nope" \(allowed: --write\)'
}

@test "an unknown server is reported with the allowed ones" {
    for command in up down; do
        run -2 ./dev $command nope
        output_matches 'unknown server "nope" \(allowed: redis postgres mariadb\)'
    done
}

# Installing the dependencies of a test suite can add a client library that was missing during the
# first build. ./dev must then run configure again, so it has to watch every optional library.
@test "./dev reconfigures when any optional library of configure.ac changes" {
    . "$ROOT/tools/dev/build.sh"
    watched=$(optional_libraries)
    for module in $(sed -n -e 's/^JOBQ_DRIVER(.*\[\(.*\)\], \[.*\])$/\1/p' \
        -e 's/^PKG_CHECK_MODULES(.*, \[\(.*\)\], \[.*=yes\], \[.*=no\])$/\1/p' "$ROOT/configure.ac"); do
        [[ $module != [a-z]* || " $watched" == *" $module="* ]]
    done
}

@test "a failed stage ends the run and fails it" {
    . tools/dev/stages.sh
    run -1 run_stages true 'exit 3' 'touch later'
    output_matches '^FAILED +[0-9]+ s  exit 3$'
    [ ! -e later ]
}

@test "with --keep-going, later stages run and do not hide a failure" {
    . tools/dev/stages.sh
    run -1 run_stages --keep-going 'exit 3' 'touch later'
    [ -e later ]
}

@test "the main tests exist, and are among those of ./dev test --fast" {
    . tools/dev/common.sh
    . tools/dev/suites.sh
    validate_suites '' "${MAIN_TESTS[@]}"
    for selection in "${MAIN_TESTS[@]}"; do one_of suite "${FAST_SUITES[*]}" "$(suite_of "$selection")"; done
}

@test "a test file needs only the programs that it uses" {
    . tools/dev/suites.sh
    [ -z "$(targets_of python-ext/tests/client/test_queue.py tests/interfaces/cli/push.bats phpt/queue/flows.phpt)" ]
    [ "$(targets_of $(files_of tests/unit/core/test_conf.c))" = tests/unit/core/test_conf ]
}

@test "a single phpt test can be selected" {
    . tools/dev/common.sh
    . tools/dev/suites.sh
    validate_suites '' phpt/queue/transaction.phpt
    [ "$(suite_of phpt/queue/transaction.phpt)" = phpt ]
}

@test "a long step reports the last line of its log, also without a terminal" {
    . tools/dev/common.sh
    PROGRESS_SECONDS=0.05 step waiting log sh -c 'echo halfway; until grep -q halfway stderr; do sleep 0.05; done' 2>stderr
    grep -E '^dev: +[0-9]+ s: halfway$' stderr
}

@test "a failed step shows its log and fails" {
    . tools/dev/common.sh
    run -1 step trying log sh -c 'echo the cause; exit 3'
    output_matches '^the cause$'
}

# SPDX-License-Identifier: MIT
# ./dev test: selects test files by suite and runs them with Automake's parallel test driver (`make check`).
# The log of each file is in the build directory, for example build/tests/interfaces/cli/push.log.
# shellcheck shell=bash

# Listed roughly by duration, so that the longest files start first.
FAST_SUITES=(contract docs phpt interop laravel symfony integration python cli tools server combinations examples unit fpm fuzz)
# These five run only on request. The fault and compatibility tests are slow, the frameworks suite needs micromamba, the
# dashboard suite needs Node.js and Chromium, and the packaging tests compile the whole project several times.
CONCURRENT_SUITES=(faults compatibility frameworks "${FAST_SUITES[@]}")
SUITES=("${CONCURRENT_SUITES[@]}" dashboard package)

# Plain ./dev test runs the fast tests of these suites and files. On a fresh machine with two cores, it must take at most
# seven minutes, including its packages and programs. ./dev matrix readme measures that.
MAIN_TESTS=(
    contract phpt unit
    integrations/laravel/tests/test_{dispatching,pool}.py
    integrations/symfony/tests/test_messenger.py
    tests/release/docs/test_{five_minutes,from_celery}.py
    tests/integration/worker/test_{job_lifecycle,pool,signals,timeouts}.c
    tests/integration/features/test_{limits,steps,transactional_push}.c
    tests/integration/failures/test_rescue.c
    python-ext/tests/client/test_{asyncio,guarantees,payload,queue}.py
    python-ext/tests/orchestration/test_{flows,steps,undos}.py
    python-ext/tests/tasks/test_{arguments,tasks,testing}.py
    python-ext/tests/{databases/test_transactions,worker/test_worker}.py
    tests/applications/interop/test_{action_selection,interop,parity}.py
    tests/interfaces/cli/{inspect,push}.bats
    tests/interfaces/server/test_{api,http}.py
)

# This slow test of the server suite runs alone. On busy processors, more workers see a job before one has taken it.
IDLE_WORKERS_TEST=tests/interfaces/server/test_idle_workers.py

SPEED=all   # which tests of a suite to run: fast, slow or all; tests/run-test applies it

# Most tests wait for signals, leases or servers, so more files than processors can run at once.
TEST_JOBS=${JOBQUEUE_TEST_JOBS:-$(($(nproc) * 4))}

# driver_lists SUFFIX: prints the lists SQLITE_SUFFIX, REDIS_SUFFIX and so on, for the drivers in this build.
driver_lists() {
    local driver
    for driver in $(built_drivers); do source_list "${driver^^}_$1"; done
}

# pytest_files DIRECTORY: omits the tests with Horizon, which test_laravel_13.py runs in their own application.
pytest_files() { find "$1" -name 'test_*.py' ! -path '*/horizon/*' | sort; }

# suite_files SUITE: prints the suite's test files, relative to the repository root. A test file is a suite of its own.
suite_files() (
    cd "$ROOT" || exit
    case $1 in
        */*) echo "${1%.c}" ;;
        unit) source_list UNIT_TESTS ;;
        contract) driver_lists TESTS && source_list CONTRACT_TESTS ;;
        integration) source_list INTEGRATION_TESTS ;;
        cli) source_list CLI_TESTS && ls tests/interfaces/cli/*.bats ;;
        fuzz) ls tests/fuzz/*.bats ;;
        tools | examples | dashboard | package) ls tests/*/"$1"/*.bats ;;
        docs | interop | faults | compatibility | combinations | fpm | frameworks) pytest_files tests/*/"$1" ;;
        server) printf '%s\n' tests/interfaces/server/test_*.py | grep -vxF "$IDLE_WORKERS_TEST" ;;
        python) pytest_files python-ext/tests ;;
        laravel | symfony) pytest_files integrations/"$1"/tests ;;
        phpt) for driver in $(built_drivers); do echo "phpt/${SERVER_OF[$driver]:-sqlite}.store"; done ;;
    esac
)

# suite_of SUITE-OR-FILE: prints the name of the suite.
suite_of() {
    case $1 in
        python-ext/*) echo python ;;
        phpt/*) echo phpt ;;
        tests/unit/* | tests/contract/* | tests/integration/* | tests/fuzz/* | integrations/*) cut -d / -f 2 <<<"$1" ;;
        *) cut -d / -f 3 <<<"$1" ;;
    esac
}

# files_of SUITE-OR-FILE...: prints all their test files.
files_of() {
    local selection
    for selection; do suite_files "$selection"; done
}

# Prints the files of the fast suites that are not among the main tests.
remaining_files() { files_of "${FAST_SUITES[@]}" | grep -vxFf <(files_of "${MAIN_TESTS[@]}"); }

# validate_suites OPTIONS ARGUMENT...: exits unless each argument is one of the options, a suite or a test file.
validate_suites() {
    local argument
    if [[ $# -gt 2 && " ${*:2} " =~ \ (--all|--remaining|--list)\  ]]; then
        die_usage "${BASH_REMATCH[1]} cannot be combined with other arguments"
    fi
    for argument in "${@:2}"; do
        if [[ $argument != */* ]]; then
            one_of suite "${SUITES[*]} $1" "$argument"
        elif [[ ! -f $ROOT/$argument || ! $argument =~ ^[a-z].*(/test_[^/]*\.(c|py)|\.bats|\.phpt)$ ]]; then
            die_usage "unknown test file \"$argument\" (allowed: test_*.c, test_*.py, *.phpt or *.bats, such as tests/interfaces/cli/push.bats)"
        fi
    done
}

# count_cases LOG: prints "passed failed skipped" from the output of cmocka or bats (TAP), pytest or run-tests.php.
count_cases() {
    awk '/^(not )?ok( |$)/ { if (tolower($0) ~ /# skip/) skipped++; else if (/^not/) failed++; else passed++ }
         /^Tests passed +:/ { passed += $4 }
         /^Tests failed +:/ { failed += $4 }
         /^Tests skipped +:/ { skipped += $4 }
         /^[0-9]+ [a-z]+.* in [0-9.]+s/ {
             for (i = 1; i < NF; i++) {
                 if ($(i + 1) ~ /^passed/) passed += $i
                 if ($(i + 1) ~ /^(failed|error)/) failed += $i
                 if ($(i + 1) ~ /^skipped/) skipped += $i
             }
         }
         END { print passed + 0, failed + 0, skipped + 0 }' "$1"
}

# missing_requirements LOG: prints the skips that a missing package caused, and fails if there are none. The Python and
# phpt tests also run outside this repository, where they may skip. Here ./dev has installed everything that they need.
missing_requirements() { grep -asE '^SKIP.*(could not import|is not installed|Required extensions? missing)' "$1"; }

# report_suite SUITE FILE...: prints the files' totals and the logs of those that failed, and adds to PASSED, FAILED and SKIPPED.
report_suite() {
    local file log passed failed skipped totals=(0 0 0)
    for file in "${@:2}"; do
        log=$BUILD/${file%.*}.log
        read -r passed failed skipped < <(count_cases "$log" || echo 0 0 0)
        if ! grep -qsxE ':test-result: (PASS|SKIP)' "${log%.log}.trs"; then
            # A crash or a timeout fails the file without failing a test case.
            failed=$((failed > 0 ? failed : 1))
            echo "---- $file failed; its complete log is $log"
            grep -avE '^(ok |PASS |SKIP)|# SKIP' "$log" | tail -n 60 | cut -c 1-300
        elif missing_requirements "$log"; then
            failed=1
            echo "---- $file failed, because a package is missing; see tools/dev/packages.sh"
        fi
        totals=($((totals[0] + passed)) $((totals[1] + failed)) $((totals[2] + skipped)))
    done
    if [ "${totals[*]}" = '0 0 0' ]; then
        [ "$SPEED" != slow ] && [ -z "${JOBQUEUE_TEST_STORES:-}" ] || return 0
        echo "---- the suite $1 ran no test"
        totals[1]=1
    fi
    printf '%-12s %5d passed %4d failed %4d skipped\n' "$1" "${totals[@]}"
    PASSED=$((PASSED + totals[0])) FAILED=$((FAILED + totals[1])) SKIPPED=$((SKIPPED + totals[2]))
}

# run_together JOBS SUITE...: runs the files of the suites, JOBS at a time, and reports the results.
run_together() {
    local jobs=$1 selection suite suites=()
    local -A files
    shift
    [ $# -gt 0 ] || return 0
    for selection; do
        suite=$(suite_of "$selection")
        [ -n "${files[$suite]:-}" ] || suites+=("$suite")
        files[$suite]+=" $(suite_files "$selection")"
    done
    # An empty file such as phpt/redis.store stands for a run of the phpt tests on that store.
    (mkdir -p "$BUILD/phpt" && cd "$BUILD" && suite_files phpt | xargs touch)
    note "running ${suites[*]}"
    # Automake's own summary counts files. The report below counts test cases, and checks each file's result.
    (cd "$BUILD" && TEST_SPEED=$SPEED make -s -j"$jobs" check-TESTS TESTS="$(files_of "$@" | xargs)" check_{PROGRAMS,LIBRARIES,LTLIBRARIES}= 2>&1 8>&-) |
        grep --line-buffered -vE '^(=====|# |SKIP: |Testsuite summary|See |make.*(Error|directory))' || true
    # shellcheck disable=SC2086 # word splitting is intended
    for suite in "${suites[@]}"; do report_suite "$suite" ${files[$suite]}; done
}

# targets_of FILE...: prints the targets of make that the test files need, besides the library and the program.
targets_of() {
    local file
    for file; do
        case $file in
            tests/fuzz/corpus.bats) echo fuzz-programs ;;
            tests/release/examples/examples.bats) echo example-programs ;;
            tests/release/compatibility/* | */test_released_formats.py) echo tests/support/audit/audit ;;
            *.*) ;;
            *) echo "$file" ;;   # a test program
        esac
    done
}

# build_for_suites SUITE...: builds only what the tests of the suites use.
# shellcheck disable=SC2046,SC2086 # word splitting is intended
build_for_suites() {
    local files targets
    locked configure_tree   # the files depend on the drivers in this build
    files=$(files_of "$@")
    if grep -v ^python-ext/ <<<"$files" | grep -F . >/dev/null; then
        locked make_all
    else
        build_target all
        [[ $files != *python-ext/* ]] || locked make_python
    fi
    targets=$(targets_of $files)
    # The library is up to date, so -O0 applies only to the tests' own code, which then compiles in a third of the time.
    [ -z "$targets" ] ||
        build_target test-programs SELECTED="$(xargs <<<"$targets")" CFLAGS="$(make_value CFLAGS) -O0 -U_FORTIFY_SOURCE"
    rm -rf "$BUILD/packages"
    if [[ $files =~ /tools/install\.bats|/docs/test_samples\.py ]]; then
        rm -rf "$BUILD/installed"
        build_target install prefix="$BUILD/installed"
    fi
}

# install_for_suites SUITE...: installs the Debian packages that the suites need besides the groups `test` and `servers`.
install_for_suites() {
    local selection suite groups=()
    for selection; do
        suite=$(suite_of "$selection")
        [ -z "${PACKAGES[suite-$suite]:-}" ] || groups+=("suite-$suite")
        case $suite in
            unit | contract | integration | fuzz) ;;
            dashboard) groups+=(libraries composer browser) ;;
            frameworks | package) groups+=(binaries libraries composer package suite-docs) ;;
            *) groups+=(libraries composer) ;;
        esac
        [[ $suite != examples || $SPEED = fast ]] || groups+=(ruby)
    done
    need_packages "${groups[@]}"
}

# compile_python INTERPRETER: the tests write no bytecode, so each of their processes would compile the package again.
compile_python() { [ ! -d "$BUILD/python-ext/lib" ] || "$1" -m compileall -q "$BUILD/python-ext/lib"; }

export_test_environment() {
    JOBQUEUE_EXTENSION=$(php_extension) JOBQUEUE_PYTHONPATH=$BUILD/python-ext/lib TEST_PHP_EXECUTABLE=$(command -v "$PHP")
    PYTHONPATH=$(python_path) LD_LIBRARY_PATH=$(library_path)
    export JOBQUEUE_EXTENSION JOBQUEUE_PYTHONPATH TEST_PHP_EXECUTABLE PYTHONPATH LD_LIBRARY_PATH PYTHONDONTWRITEBYTECODE=1 \
        JOBQ_SRCDIR=$ROOT JOBQUEUE_BUILD=$BUILD JOBQUEUE_BIN=${TEST_PROGRAM:-$BUILD/.libs/jobqueue} JOBQUEUE_TEST_PACKAGES=$BUILD/packages
}

# run_suites [--all | --remaining | --list | [--fast | --slow] SUITE...]
run_suites() {
    local suite concurrent=() start needed
    case ${1:-} in
        '') SPEED=fast; set -- "${MAIN_TESTS[@]}" ;;
        --fast) SPEED=fast; shift; [ $# -gt 0 ] || set -- "${FAST_SUITES[@]}" ;;
        --slow) SPEED=slow; shift; [ $# -gt 0 ] || set -- "${SUITES[@]}" ;;
        --remaining)
            SPEED=fast
            locked configure_tree   # the files depend on the drivers in this build
            # shellcheck disable=SC2046 # word splitting is intended
            set -- $(remaining_files)
            ;;
        --all) set -- "${SUITES[@]}" ;;
        --list) printf '%s\n' "${SUITES[@]}"; return ;;
    esac
    needed=" $(for suite; do suite_of "$suite"; done | xargs) "
    # Two runs in one build directory would overwrite each other's logs.
    mkdir -p "$BUILD"
    exec 8>"$BUILD/.suites"
    flock -n 8 || { note "waiting for another test run to finish"; flock 8; }
    # The release packages contain the dashboard. Building it now keeps it from changing while tests run.
    [[ ! $needed =~ \ (package|frameworks|dashboard)\  ]] || build_dashboard
    # The main tests and the suites of the library and the extensions do not need the dashboard's pages, or Node.js.
    if [ "$*" != "${MAIN_TESTS[*]}" ]; then
        install_for_suites "$@"
        [[ $needed =~ ^(\ (unit|contract|integration|fuzz|phpt|python))+\ $ ]] || try_dashboard
    fi
    build_for_suites "$@"
    [[ ! $needed =~ \ (frameworks|dashboard)\  ]] || install_frameworks
    [[ ! " $* " =~ \ frameworks\ |test_laravel_13|test_signals_laravel13 ]] || install_frameworks_php
    [[ ! " $* " =~ \ frameworks\ |test_django|test_debugger|test_celery|test_job_data|random_faults|test_signals_celery ]] || install_frameworks_django52

    compile_python "${TEST_PYTHON:-$PYTHON}"
    [[ $needed != *' frameworks '* ]] || compile_python "$ROOT/build/frameworks/bin/python"

    start=$SECONDS PASSED=0 FAILED=0 SKIPPED=0
    [[ $needed =~ ^(\ unit)+\ $ ]] || servers_for_tests
    export_test_environment
    for suite; do
        [[ $suite =~ ^(dashboard|package)$ ]] || concurrent+=("$suite")
    done
    run_together "$TEST_JOBS" "${concurrent[@]}"
    [[ " $* " != *' server '* || $SPEED = fast ]] || run_together 1 "$IDLE_WORKERS_TEST"
    # The browser keeps the processors busy, which would disturb the tests that measure time.
    [[ " $* " != *' dashboard '* ]] || SPEED=all run_together 1 dashboard
    [[ " $* " != *' package '* ]] || SPEED=all run_together "$(nproc)" package

    note "the tests took $((SECONDS - start)) s"
    echo "$PASSED passed, $FAILED failed, $SKIPPED skipped"
    [ $((PASSED + FAILED + SKIPPED)) != 0 ] || die "no test was selected"
    [ "$FAILED" = 0 ]
}

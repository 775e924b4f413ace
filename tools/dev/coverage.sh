# SPDX-License-Identifier: MIT
# ./dev coverage: runs suites against an instrumented build in build/coverage, and reports the line coverage of the C
# library and program.
# shellcheck shell=bash disable=SC2034,SC1091 # used by the other scripts

. "$ROOT/tools/dev/suites.sh"

# Without optimization, each line keeps its own counter.
use_coverage() {
    BUILD=$ROOT/build/coverage
    mkdir -p "$BUILD"
    cc -c -fPIC "$ROOT/tools/dev/coverage_exit.c" -o "$BUILD/coverage_exit.o"
    CONFIGURE_OPTIONS=(CC=gcc 'CFLAGS=-O0 --coverage' "LDFLAGS=-Wl,--wrap=_exit,$BUILD/coverage_exit.o")
    # gcov's warnings would otherwise appear in output that the tests compare.
    export GCOV_ERROR_FILE=$BUILD/logs/gcov.log
}

# summarize_coverage CSV: prints the lines and their coverage per directory, from gcovr's rows of file, total, covered.
summarize_coverage() {
    printf '%-36s %6s %8s %8s\n' directory lines 'not run' covered
    awk -F, 'function row(name, total, covered) {
                 printf "%-36s %6d %8d %7.1f%%\n", name, total, total - covered, 100 * covered / total
             }
             NR > 1 && $2 > 0 {
                 sub(/\/[^\/]*$/, "", $1)
                 lines[$1] += $2; run[$1] += $3; all_lines += $2; all_run += $3
             }
             END {
                 for (directory in lines) row(directory, lines[directory], run[directory])
                 row("total", all_lines, all_run)
             }' "$1" | LC_ALL=C sort
}

report_coverage() {
    local report=$BUILD/report
    rm -rf "$report"
    mkdir -p "$report"
    step "writing the report" "$BUILD/logs/gcovr.log" \
        gcovr -j "$(nproc)" --root "$ROOT" --filter "$ROOT/(libjobqueue|cli)/" --gcov-ignore-parse-errors \
        --csv "$report/files.csv" --txt "$report/lines.txt" --html-details "$report/index.html" \
        --no-html-details-syntax-highlighting "$BUILD/libjobqueue" "$BUILD/cli"
    summarize_coverage "$report/files.csv"
    say "Not measured: the Lua scripts, the SQL, the PHP and Python bindings, and processes that a signal kills."
    say "Report: $report/index.html"
}

# run_coverage [--fast] [--add] [SUITE...]: --fast omits the slow tests, and --add keeps the counters of earlier runs.
run_coverage() {
    local argument suites=() keep=no status=0
    for argument; do
        case $argument in
            --fast) SPEED=fast ;;
            --add) keep=yes ;;
            *) suites+=("$argument") ;;
        esac
    done
    [ ${#suites[@]} != 0 ] || suites=(unit contract integration)
    use_coverage
    [ $keep = yes ] || find "$BUILD" -name '*.gcda' -delete
    TEST_JOBS=${JOBQUEUE_TEST_JOBS:-$(($(nproc) * 2))}   # instrumented tests use more CPU time
    export JOBQUEUE_TEST_SLOW=1
    # A failed build ends the command here. A failed test does not prevent the report.
    build_for_suites "${suites[@]}"
    run_suites "${suites[@]}" || status=$?
    report_coverage
    return $status
}

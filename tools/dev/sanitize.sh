# SPDX-License-Identifier: MIT
# ./dev asan, tsan, valgrind, fuzz, chaos: testing with sanitizers, fuzzers and fault injection.
# shellcheck shell=bash disable=SC2034,SC1091 # used by the other scripts

. "$ROOT/tools/dev/suites.sh"

# use_sanitizer asan|tsan: selects a separate build. -Werror is off because the instrumentation causes false warnings.
use_sanitizer() {
    BUILD=$ROOT/build/$1
    CONFIGURE_OPTIONS=("--enable-$1")
    export CFLAGS='-O1 -g1'   # reports need only line numbers, which saves a quarter of the build time
    if [ "$1" = asan ]; then use_asan_interpreters; fi
}

# run_instrumented asan|tsan [--fast] SUITE...: --fast omits the slow tests. tests/run-test collects the reports.
run_instrumented() {
    local sanitizer=$1 suite others=()
    shift
    if [ "$1" = --fast ]; then SPEED=fast; shift; fi
    TEST_JOBS=${JOBQUEUE_TEST_JOBS:-$(($(nproc) * 2))}   # instrumented tests use more CPU time
    export JOBQUEUE_TEST_SLOW=1 JOBQUEUE_TEST_SANITIZER=$sanitizer
    for suite; do [ "$suite" = server ] || others+=("$suite"); done
    # The server is a separate program, so its tests can use the ordinary build of the Python module.
    if [ ${#others[@]} != $# ]; then
        (use_sanitizer "$sanitizer"; build_library)
        TEST_PROGRAM=$ROOT/build/$sanitizer/jobqueue run_suites server
    fi
    [ ${#others[@]} != 0 ] || return 0
    use_sanitizer "$sanitizer"
    run_suites "${others[@]}"
}

# preload_asan INTERPRETER WRAPPER: writes a script that runs PHP or Python with the sanitizer runtime preloaded.
# The interpreters are not instrumented, so their own memory is not checked.
preload_asan() {
    cat >"$2" <<END
#!/bin/sh
export LD_PRELOAD='$ROOT/build/asan/no_deepbind.so $(cc -print-file-name=libasan.so)'
export USE_ZEND_ALLOC=0 PYTHONMALLOC=malloc JOBQUEUE_SANITIZED=1 ASAN_OPTIONS='$ASAN_OPTIONS:handle_segv=0'
exec '$(command -v "$1")' "\$@"
END
    chmod +x "$2"
}

use_asan_interpreters() {
    mkdir -p "$BUILD"
    cc -D_GNU_SOURCE -shared -fPIC "$ROOT/tools/dev/no_deepbind.c" -o "$BUILD/no_deepbind.so"
    preload_asan "$PHP" "$BUILD/php"
    preload_asan "$PYTHON" "$BUILD/python"
    preload_asan env "$BUILD/env"   # for the Python environments of the frameworks
    PHP=$BUILD/php
    export TEST_PYTHON=$BUILD/python TEST_PYTHON_LAUNCHER=$BUILD/env
    EXTENSION_CFLAGS='-O1 -g -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer'
}

run_asan() {
    export ASAN_OPTIONS=detect_leaks=0:abort_on_error=1:verify_asan_link_order=0 UBSAN_OPTIONS=print_stacktrace=1
    [ "${*#--fast}" ] || set -- "$@" unit contract integration server cli fuzz phpt
    run_instrumented asan "$@"
}

run_tsan() {
    [ "${*#--fast}" ] || set -- "$@" unit contract server
    run_instrumented tsan "$@"
}

run_valgrind() {
    export JOBQUEUE_TEST_SLOW=1
    export TEST_WRAPPER='valgrind -q --error-exitcode=99 --leak-check=full --errors-for-leak-kinds=definite --child-silent-after-fork=yes'
    TEST_JOBS=$(nproc)
    [ $# -gt 0 ] || set -- unit contract
    run_suites "$@"
}

# fuzz_one TARGET SECONDS: new inputs and crashing inputs are kept in build/fuzz/TARGET
# shellcheck disable=SC2046 # word splitting is intended
fuzz_one() {
    local name=$1 directory=$BUILD/$1 log=$BUILD/logs/run-$1.log
    mkdir -p "$directory/corpus"
    step "building the fuzz target $name" "$BUILD/logs/build-$name.log" \
        clang -g -O1 -std=c11 -D_GNU_SOURCE "$FUZZ_STRICT" "$FUZZ_SANITIZERS,fuzzer" -I"$ROOT/libjobqueue" \
        -I"$ROOT/libjobqueue/include" -I"$ROOT/tests"{,/support} -I"$BUILD/embedded" "$ROOT/tests/fuzz/$name.c" "$BUILD/libjobqueue-core.a" \
        $(make_value MSGPACK_LIBS CRYPTO_LIBS SQLITE_LIBS REDIS_LIBS PGSQL_LIBS MYSQL_LIBS) -lm -o "$directory/fuzz"
    note "fuzzing $name for $2 s"
    (cd "$directory" && ./fuzz -max_total_time="$2" -timeout=60 -print_final_stats=1 corpus "$ROOT/tests/fuzz/corpus/$name") >"$log" 2>&1 || {
        tail -n 40 "$log"
        echo "$name: FAILED; the crashing input is in $directory"
        return 1
    }
    echo "$name: $(sed -n 's/^stat::number_of_executed_units: *//p' "$log") inputs, no failures"
}

check_seconds() {
    [[ $2 =~ ^[1-9][0-9]*$ ]] || die "$1: SECONDS must be a positive integer, got \"$2\""
}

run_chaos() {
    local seconds=${1:-60}
    check_seconds chaos "$seconds"
    export JOBQUEUE_TEST_SEED=${JOBQUEUE_TEST_SEED:-$((RANDOM * 32768 + RANDOM + 1))}
    build_all
    build_target tests/integration/failures/test_chaos
    cd "$ROOT" || return
    env JOBQ_SRCDIR="$ROOT" JOBQUEUE_BIN="$BUILD/.libs/jobqueue" LD_LIBRARY_PATH="$(library_path)" \
        JOBQUEUE_CHAOS_SECONDS="$seconds" JOBQUEUE_CHAOS_WORKERS="${JOBQUEUE_CHAOS_WORKERS:-20}" "$BUILD/tests/integration/failures/test_chaos" || return
    export JOBQUEUE_TEST_STEP_FAULTS=${JOBQUEUE_TEST_STEP_FAULTS:-$((4 * seconds))}
    python_exec -B -m pytest -qs --tb=short -p no:cacheprovider -p tests.selection tests/reliability/faults/{test_steps,test_saga_faults,broken_drivers}.py
}

# run_fuzz [SECONDS [TARGET...]]
run_fuzz() {
    local seconds=${1:-30} targets=("${@:2}") target failed=0
    check_seconds fuzz "$seconds"
    one_of target "$(cd "$ROOT/tests/fuzz/corpus" && echo *)" "${targets[@]}"
    FUZZ_SANITIZERS=-fsanitize=address,undefined FUZZ_STRICT=-fno-sanitize-recover=undefined
    BUILD=$ROOT/build/fuzz
    CONFIGURE_OPTIONS=(CC=clang "CFLAGS=-g -O1 $FUZZ_STRICT $FUZZ_SANITIZERS,fuzzer-no-link" "LDFLAGS=$FUZZ_SANITIZERS")
    build_target libjobqueue-core.a
    [ $# -gt 1 ] || mapfile -t targets < <(source_list FUZZ_TARGETS && driver_lists FUZZ)
    for target in "${targets[@]}"; do fuzz_one "${target##*/}" "$seconds" || failed=1; done
    return $failed
}

# SPDX-License-Identifier: MIT
# ./dev asan, tsan, valgrind, fuzz, chaos: testing with sanitizers, fuzzers and fault injection.
# shellcheck shell=bash disable=SC2034,SC1091 # used by the other scripts

. "$ROOT/tools/dev/suites.sh"

# run_instrumented DIRECTORY CONFIGURE_OPTION SUITE...: runs the suites in a separate build. -Werror is off because
# sanitizer instrumentation causes false compiler warnings.
run_instrumented() {
    BUILD=$ROOT/build/$1
    CONFIGURE_OPTIONS=("$2")
    TEST_JOBS=$(($(nproc) + 1))   # instrumented tests are CPU-bound
    export CFLAGS='-O1 -g' JOBQUEUE_TEST_SLOW=1
    run_suites "${@:3}"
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

run_asan() {
    local directory=$ROOT/build/asan
    export ASAN_OPTIONS=detect_leaks=0:abort_on_error=1:verify_asan_link_order=0 UBSAN_OPTIONS=print_stacktrace=1
    mkdir -p "$directory"
    cc -D_GNU_SOURCE -shared -fPIC "$ROOT/tools/dev/no_deepbind.c" -o "$directory/no_deepbind.so"
    preload_asan "$PHP" "$directory/php"
    preload_asan "$PYTHON" "$directory/python"
    PHP=$directory/php
    export TEST_PYTHON=$directory/python
    EXTENSION_CFLAGS='-O1 -g -fsanitize=address,undefined -fno-sanitize-recover=undefined -fno-omit-frame-pointer'
    [ $# -gt 0 ] || set -- unit contract integration cli fuzz phpt
    run_instrumented asan --enable-asan "$@"
}

run_tsan() {
    [ $# -gt 0 ] || set -- unit contract
    run_instrumented tsan --enable-tsan "$@"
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
    local name=${1##*/} directory=$BUILD/${1##*/} log=$BUILD/logs/run-${1##*/}.log
    mkdir -p "$directory/corpus"
    step "building the fuzz target $name" "$BUILD/logs/build-$name.log" \
        clang -g -O1 -std=c11 -D_GNU_SOURCE "$FUZZ_STRICT" "$FUZZ_SANITIZERS,fuzzer" -I"$ROOT/libjobqueue" \
        -I"$ROOT/libjobqueue/include" -I"$ROOT/tests" -I"$BUILD/embedded" "$ROOT/$1.c" "$BUILD/.libs/libjobqueue-core.a" \
        $(make_value MSGPACK_LIBS SQLITE_LIBS REDIS_LIBS PGSQL_LIBS MYSQL_LIBS) -lm -o "$directory/fuzz"
    note "fuzzing $name for $2 s"
    (cd "$directory" && ./fuzz -max_total_time="$2" -print_final_stats=1 corpus "$ROOT/tests/fuzz/corpus/$name") >"$log" 2>&1 || {
        tail -n 40 "$log"
        echo "$name: FAILED; the crashing input is in $directory"
        return 1
    }
    echo "$name: $(sed -n 's/^stat::number_of_executed_units: *//p' "$log") inputs, no failures"
}

check_seconds() {
    [[ $2 =~ ^[1-9][0-9]*$ ]] || die "$1: SECONDS must be a positive integer, got \"$2\""
}

# The program prints its seed; JOBQUEUE_TEST_SEED reproduces the run.
run_chaos() {
    local seconds=${1:-60}
    check_seconds chaos "$seconds"
    build_all
    build_target tests/integration/test_chaos
    cd "$ROOT" || return
    exec env JOBQ_SRCDIR="$ROOT" JOBQUEUE_BIN="$BUILD/.libs/jobqueue" LD_LIBRARY_PATH="$(library_path)" \
        JOBQUEUE_CHAOS_SECONDS="$seconds" JOBQUEUE_CHAOS_WORKERS="${JOBQUEUE_CHAOS_WORKERS:-20}" "$BUILD/tests/integration/test_chaos"
}

run_fuzz() {
    local seconds=${1:-30} target failed=0
    check_seconds fuzz "$seconds"
    FUZZ_SANITIZERS=-fsanitize=address,undefined FUZZ_STRICT=-fno-sanitize-recover=undefined
    BUILD=$ROOT/build/fuzz
    CONFIGURE_OPTIONS=(CC=clang "CFLAGS=-g -O1 $FUZZ_STRICT $FUZZ_SANITIZERS,fuzzer-no-link" "LDFLAGS=$FUZZ_SANITIZERS")
    build_target libjobqueue-core.la
    for target in $(source_list FUZZ_TARGETS) $(driver_lists FUZZ); do fuzz_one "$target" "$seconds" || failed=1; done
    return $failed
}

# SPDX-License-Identifier: MIT
# ./dev fallback [PYTEST-ARGUMENT...]: runs PHP and Python pools on the POSIX fallback, which is the code that macOS uses.
# The ordinary extensions load a library that is built with JOBQ_FORCE_POSIX into build/fallback.
# shellcheck shell=bash

. "$ROOT/tools/dev/suites.sh"

FALLBACK_TESTS=(tests/release/fallback
    tests/applications/interop/test_pools.py::test_{pools_run_under_their_names_and_options,rolling_restart_applies_new_code_and_new_pools}
    tests/applications/interop/test_pools.py::test_killed_supervisor_leaves_no_processes)

# Only the files that include util/os/platform.h are compiled again. The other objects come from the ordinary build.
# shellcheck disable=SC2046 # lists of options
build_fallback() (
    local file name objects=() sources=()
    cd "$BUILD" && rm -rf fallback && mkdir fallback || return
    for file in $(source_list LIBRARY_C) $(driver_lists C); do
        name=$(basename "$file" .c)
        if grep -q util/os/platform.h "${file%/*}/.deps/$name.Plo"; then
            sources+=("$ROOT/$file" -o "fallback/${file//\//-}.o")
        else
            objects+=("${file%/*}/.libs/$name.o")
        fi
    done
    printf '%s\n' "${sources[@]}" | xargs -n 3 -P "$(nproc)" cc -c -std=c11 -fPIC -fvisibility=hidden -Wall -Wextra -Werror \
        -D_GNU_SOURCE -DJOBQ_BUILDING -DJOBQ_FORCE_POSIX -I"$ROOT"/libjobqueue{,/include} -Iembedded \
        $(make_value {MSGPACK,CRYPTO,SQLITE,REDIS,PGSQL,MYSQL}_CFLAGS) &&
        cc -shared -o fallback/libjobqueue.so.0 fallback/*.o "${objects[@]}" -Wl,--no-undefined \
            -Wl,--version-script="$ROOT/libjobqueue/libjobqueue.sym" $(make_value {MSGPACK,CRYPTO,SQLITE,REDIS,PGSQL,MYSQL}_LIBS LIBS)
)

run_fallback() {
    build_all
    step "building the POSIX fallback" "$BUILD/logs/fallback.log" locked build_fallback
    compile_python "$PYTHON"
    export_test_environment
    [ $# -gt 0 ] || set -- "${FALLBACK_TESTS[@]}"
    cd "$ROOT" && LD_LIBRARY_PATH=$BUILD/fallback:$LD_LIBRARY_PATH JOBQUEUE_TEST_STORES=sqlite \
        "$PYTHON" -m pytest -q --tb=short -p no:cacheprovider -p tests.selection "$@" </dev/null
}

# SPDX-License-Identifier: MIT
# ./dev matrix posix: the worker's tests on SQLite, with the fallback for systems other than Linux (JOBQ_FORCE_POSIX).
# ./dev matrix cross: compiles the library and the program for other systems with `zig cc`, without linking or running
# them. micromamba installs zig into build/zig, unless JOBQUEUE_ZIG names the program.
# The compiler is called directly, because configure needs the target's client libraries.
# shellcheck shell=bash

CROSS_TARGETS=(aarch64-macos x86_64-freebsd x86_64-linux-musl aarch64-linux-gnu)
# The integration programs that need nothing that the fallback lacks (libjobqueue/util/platform.h).
POSIX_PROGRAMS=(job_lifecycle async child_exit control events failure_hooks final_attempts inline kill output pool rescue
    results_and_fencing sd_notify signals timeouts)

# listed_sources VARIABLE...: prints file lists of sources.am
listed_sources() {
    local name
    for name; do sed -n "/^$name = /,/[^\\\\]\$/p" "$ROOT/sources.am"; done | grep -oE '[^ ]+\.(c|sql)\b'
}

# platform_prepare DIRECTORY: embeds the SQL and Lua files, and links the client libraries' headers without the host's
# C library headers
platform_prepare() {
    local file
    mkdir -p "$1/include/openssl" && cd "$1" || return
    for file in $(listed_sources LIBRARY_SQL); do
        sh "$ROOT/libjobqueue/embed-sql.sh" embedded "${file#libjobqueue/}" || return
    done
    sh "$ROOT/libjobqueue/embed-lua.sh" embedded &&
        ln -sf /usr/include/{msgpack,msgpack.h,sqlite3.h,hiredis,postgresql,mariadb} include/ &&
        ln -sf /usr/include/openssl/* /usr/include/*-linux-*/openssl/* include/openssl/
}

# platform_compile DIRECTORY COMPILER...: compiles the files named on standard input into DIRECTORY
platform_compile() {
    local directory=$1 shared=$BUILD/platforms
    shift
    mkdir -p "$directory"
    # shellcheck disable=SC2016 # expanded by the inner shell
    (cd "$ROOT" && xargs -P "$(nproc)" -I{} bash -c 'file=$1; shift; "$@" -c "$file" -o "$0/${file//\//-}.o"' \
        "$directory" {} "$@" -std=c11 -O0 -g0 -Wall -Wextra -Werror -D_GNU_SOURCE -DJOBQ_LEFT_OUT=0 \
        -Ilibjobqueue -Ilibjobqueue/include -Itests -I"$shared/embedded" \
        -isystem "$shared/include" -isystem "$shared/include/postgresql" -isystem "$shared/include/mariadb")
}

posix_build() {
    local directory=$BUILD/platforms/posix
    rm -rf "$directory"
    (platform_prepare "$BUILD/platforms") &&
        { listed_sources LIBRARY_C SQLITE_C HELPER_C && printf 'tests/integration/test_%s.c\n' "${POSIX_PROGRAMS[@]}"; } |
        platform_compile "$directory" cc -DJOBQ_FORCE_POSIX -DJOBQ_WITH_SQLITE=1 -DJOBQ_WITH_{REDIS,PGSQL,MYSQL}=0 &&
        find "$directory" -name '*.o' ! -name 'tests-integration-test_*' -exec ar rcs "$directory/all.a" {} +
}

# posix_run PROGRAM
posix_run() {
    local directory=$BUILD/platforms/posix
    # shellcheck disable=SC2046 # a list of options
    cc -o "$directory/test_$1" "$directory/tests-integration-test_$1.c.o" "$directory/all.a" -lm \
        $(pkg-config --libs sqlite3 cmocka) $(pkg-config --libs msgpack-c 2>/dev/null || pkg-config --libs msgpack) &&
        JOBQ_SRCDIR=$ROOT JOBQUEUE_TEST_STORES=sqlite "$ROOT/tests/run-test" "$directory/test_$1"
}

matrix_posix() {
    local program failed=0 log=$BUILD/logs/matrix-posix.log
    need_packages test
    : >"$log"
    matrix_step "posix: the library and the tests are built" "$log" posix_build || return
    for program in "${POSIX_PROGRAMS[@]}"; do
        matrix_step "posix: test_$program passes" "$log" posix_run "$program" || failed=1
    done
    return $failed
}

# cross_compile ZIG TARGET
cross_compile() {
    listed_sources LIBRARY_C SQLITE_C REDIS_C PGSQL_C MYSQL_C CLI_C |
        platform_compile "$BUILD/platforms/$2" "$1" cc -target "$2" -DJOBQ_WITH_{SQLITE,REDIS,PGSQL,MYSQL}=1
}

matrix_cross() {
    local prefix=$BUILD/zig target failed=0 log=$BUILD/logs/matrix-cross.log
    need_packages test
    [ -n "${JOBQUEUE_ZIG:-}" ] || conda_environment "$prefix" zig
    : >"$log"
    (platform_prepare "$BUILD/platforms") || return
    for target in "${CROSS_TARGETS[@]}"; do
        matrix_step "cross: the library and the program compile for $target" "$log" \
            cross_compile "${JOBQUEUE_ZIG:-$prefix/bin/zig}" "$target" || failed=1
    done
    return $failed
}

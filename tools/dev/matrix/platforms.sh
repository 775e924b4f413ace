# SPDX-License-Identifier: MIT
# ./dev matrix posix: the worker's tests on SQLite, with the fallback for systems other than Linux (JOBQ_FORCE_POSIX).
# ./dev matrix musl: the same tests with the Linux system calls, linked statically with musl. It also checks that
# the PHP extension compiles with musl's headers.
# ./dev matrix cross: compiles the library and the program for other systems with `zig cc`, without linking or running
# them. micromamba installs zig into build/zig, unless JOBQUEUE_ZIG names the program.
# ./dev matrix macos: the part of `cross` for macOS. It also links the library and the program, and compiles both
# extensions with the headers of this system's PHP and Python.
# These four call the compiler directly, because configure needs the target's client libraries.
# ./dev matrix arm64-library: cross-compiles with Debian's packages, and runs the unit and contract suites under qemu-user.
# The database servers run natively.
# shellcheck shell=bash

CROSS_TARGETS=(x86_64-freebsd x86_64-linux-musl)
ARM64_LIBRARIES=(libc6-dev libcmocka-dev libevent-dev libhiredis-dev libmariadb-dev libmsgpack-dev libpq-dev libsqlite3-dev
    libssl-dev zlib1g-dev)
# QEMU's default processor has pointer authentication, which is very slow to emulate.
ARM64_CPU=neoverse-n1
# The integration programs that need nothing that the fallback lacks (libjobqueue/util/os/platform.h).
WORKER_TESTS=(job_lifecycle async child_exit control events failure_hooks final_attempts inline kill output pool rescue
    results_and_fencing sd_notify signals sqlite_checkpoints sqlite_locks timeouts)

# listed_sources VARIABLE...: prints the C and SQL files in lists of sources.am
listed_sources() { "$ROOT/tools/generate/sources" && source_list "$@" | grep -E '\.(c|sql)$'; }

# platform_prepare DIRECTORY: embeds the SQL, Lua and static files, and links the client libraries' headers without the host's
# C library headers
platform_prepare() {
    local file
    mkdir -p "$1/include/openssl" && cd "$1" || return
    for file in $(listed_sources LIBRARY_SQL); do
        sh "$ROOT/libjobqueue/embed-sql.sh" embedded "${file#libjobqueue/}" || return
    done
    EMBED_DRIVER=sqlite sh "$ROOT/libjobqueue/embed-sql.sh" embedded ../tests/support/audit/queries/sqlite.sql || return
    sh "$ROOT/libjobqueue/embed-lua.sh" embedded && sh "$ROOT/libjobqueue/embed-assets.sh" embedded &&
        ln -sf /usr/include/{msgpack,msgpack.h,sqlite3.h,hiredis,zlib.h,zconf.h,postgresql,mariadb,event2} include/ &&
        ln -sf /usr/include/openssl/* /usr/include/*-linux-*/openssl/* include/openssl/
}

# platform_compile DIRECTORY COMPILER...: compiles the files named on standard input into DIRECTORY
platform_compile() {
    local directory=$1 shared=$BUILD/platforms
    shift
    mkdir -p "$directory"
    # shellcheck disable=SC2016 # expanded by the inner shell
    (cd "$ROOT" && xargs -P "$(nproc)" -I{} bash -c 'file=$1; shift; "$@" -c "$file" -o "$0/${file//\//-}.o"' \
        "$directory" {} "$@" -std=c11 -O0 -g0 -Wall -Werror -D_GNU_SOURCE -DJOBQ_LEFT_OUT=0 \
        -Ilibjobqueue -Ilibjobqueue/include -Itests -Itests/support -I"$shared" -I"$shared/embedded" \
        -isystem "$shared/include" -isystem "$shared/include/postgresql" -isystem "$shared/include/mariadb")
}

worker_test_sources() (
    cd "$ROOT" && for name in "${WORKER_TESTS[@]}"; do echo tests/integration/*/"test_$name.c"; done
)

# platform_build PLATFORM COMPILER...: compiles the library with the SQLite driver, and the worker's tests
platform_build() {
    local directory=$BUILD/platforms/$1
    shift
    rm -rf "$directory"
    (platform_prepare "$BUILD/platforms") &&
        { listed_sources LIBRARY_C SQLITE_C HELPER_C AUDIT_C && worker_test_sources; } |
        platform_compile "$directory" "$@" -Wextra -DJOBQ_WITH_SQLITE=1 -DJOBQ_WITH_{REDIS,PGSQL,MYSQL}=0 &&
        find "$directory" -name '*.o' ! -name 'tests-integration-*-test_*' -exec ar rcs "$directory/all.a" {} +
}

# platform_run PLATFORM TEST: links the test with the function PLATFORM_link, and runs it
platform_run() {
    local directory=$BUILD/platforms/$1
    "$1_link" -o "$directory/test_$2" "$directory"/tests-integration-*-"test_$2.c.o" "$directory/all.a" &&
        JOBQ_SRCDIR=$ROOT JOBQUEUE_TEST_STORES=sqlite "$ROOT/tests/run-test" "$directory/test_$2"
}

# platform_test PLATFORM COMPILER...
platform_test() {
    local name failed=0 log=$BUILD/logs/matrix-$1.log
    : >"$log"
    matrix_step "$1: the library and the tests are built" "$log" platform_build "$@" || return
    for name in "${WORKER_TESTS[@]}"; do
        matrix_step "$1: test_$name passes" "$log" platform_run "$1" "$name" || failed=1
    done
    return $failed
}

posix_link() {
    # shellcheck disable=SC2046 # a list of options
    cc "$@" -lm $(pkg-config --libs libcrypto sqlite3 cmocka) $(pkg-config --libs msgpack-c 2>/dev/null || pkg-config --libs msgpack)
}

matrix_posix() {
    need_packages test
    platform_test posix cc -DJOBQ_FORCE_POSIX
}

# musl_prepare DIRECTORY: builds cmocka and msgpack-c from Debian's source packages, and links the headers that musl-gcc
# does not find
musl_prepare() (
    local cmocka=$1/cmocka/source msgpack=$1/msgpack/source
    upstream_source "$1/cmocka" cmocka && upstream_source "$1/msgpack" msgpack-c && mkdir -p "$1/include" && cd "$1" &&
        ln -sf /usr/include/{cmocka.h,linux,asm-generic} "/usr/include/$(cc -print-multiarch)/asm" include/ &&
        ln -sf /usr/include/msgpack{,.h} include/ &&
        musl-gcc -c -w -Iinclude -I"$cmocka/include" -DHAVE_{SIGNAL_H,INTTYPES_H,STRINGS_H,STRSIGNAL,SIGLONGJMP} \
            -DHAVE_GCC_THREAD_LOCAL_STORAGE "$cmocka/src/cmocka.c" "$msgpack"/src/*.c &&
        ar rcs libraries.a ./*.o
)

# Debian's static SQLite, SHA-256 and base64 work with musl, except for glibc's names of standard functions. libcrypto
# calls __vfprintf_chk only just before it aborts.
musl_link() {
    musl-gcc -static "$@" "$BUILD/musl/libraries.a" "$(pkg-config --variable=libdir sqlite3)"/lib{sqlite3,crypto}.a \
        -Wl,--defsym=fcntl64=fcntl,--defsym=__memcpy_chk=memcpy,--defsym=__memset_chk=memset \
        -Wl,--defsym=__vfprintf_chk=abort
}

musl_check_php_extension() {
    # shellcheck disable=SC2014,SC2046 # a list of options, the same for all files
    find "$ROOT/php-ext" -name '*.c' -exec musl-gcc -fsyntax-only -std=gnu11 -D_GNU_SOURCE \
        -Werror=implicit-function-declaration $(php-config --includes) -I"$ROOT/php-ext" -I"$ROOT/libjobqueue/include" {} +
}

matrix_musl() {
    need_packages test musl
    [ -e "$BUILD/musl/libraries.a" ] ||
        step "building cmocka and msgpack-c for musl" "$BUILD/logs/musl-libraries.log" musl_prepare "$BUILD/musl"
    platform_test musl musl-gcc -isystem "$BUILD/musl/include" &&
        matrix_step "musl: the PHP extension compiles" "$BUILD/logs/matrix-musl.log" musl_check_php_extension
}

ZIG=${JOBQUEUE_ZIG:-$BUILD/zig/bin/zig}
MACOS_CC=("$ZIG" cc -target aarch64-macos -fno-sanitize=undefined)

# cross_compile DIRECTORY COMPILER...
cross_compile() {
    rm -rf "$1"
    listed_sources LIBRARY_C SQLITE_C REDIS_C PGSQL_C MYSQL_C CLI_C |
        platform_compile "$@" -Wextra -DJOBQ_WITH_{SQLITE,REDIS,PGSQL,MYSQL}=1
}

# macos_link DIRECTORY: empty functions stand in for the client libraries, so that any other missing symbol is an error
macos_link() (
    cd "$1" || return
    for name in $(pkg-config --libs-only-l sqlite3 hiredis openssl zlib libpq libmariadb); do
        nm -D --defined-only --without-symbol-versions "$(cc -print-file-name="lib${name#-l}.so")"
    done | awk '$2 ~ /[TDBR]/ && !seen[$3]++ { print "void " $3 "(void) {}" }' >clients.c
    "${MACOS_CC[@]}" -shared -o libjobqueue.dylib libjobqueue-*.o clients.c &&
        "${MACOS_CC[@]}" -o jobqueue cli-*.o libjobqueue.dylib
)

# macos_compile_extensions DIRECTORY: in the copies of the interpreters' headers, the features of Linux and x86 are removed
macos_compile_extensions() (
    cd "$ROOT" && cp -R "$("$PHP_CONFIG" --include-dir)" "$1/php" || return
    sed -Ei '/define (HAVE_(MEMRCHR|MEMPCPY|_?FPU_|FUNC_ATTRIBUTE_(IFUNC|TARGET))|PHP_HAVE_(SS|AVX|PCLMUL))/d' "$1/php/main/php_config.h"
    python=$("$PYTHON" -c 'import sysconfig; print(sysconfig.get_path("include"))')
    cp -R "$python" "$1/python" && cp "/usr/include/$(cc -print-multiarch)/${python##*/}/pyconfig.h" "$1/python/" &&
        find php-ext -name '*.c' | platform_compile "$1" "${MACOS_CC[@]}" -Iphp-ext -isystem"$1"/php{,/main,/Zend,/TSRM} \
            -DHAVE_STRLC{PY,AT} &&
        find python-ext/src -name '*.c' | platform_compile "$1" "${MACOS_CC[@]}" -Ipython-ext/src/_core -isystem"$1/python" \
            -DPy_LIMITED_API=0x030b0000
)

matrix_macos() {
    local directory=$BUILD/platforms/macos log=$BUILD/logs/matrix-macos.log
    [ -n "${JOBQUEUE_ZIG:-}" ] || install_zig
    export ZIG_{GLOBAL,LOCAL}_CACHE_DIR="$BUILD/platforms/zig-cache"
    : >"$log"
    (platform_prepare "$BUILD/platforms") &&
        matrix_step "macos: the library and the program compile" "$log" cross_compile "$directory" "${MACOS_CC[@]}" &&
        matrix_step "macos: they link" "$log" macos_link "$directory" &&
        matrix_step "macos: the PHP and Python extensions compile" "$log" macos_compile_extensions "$directory"
}

matrix_cross() {
    local target failed=0 log=$BUILD/logs/matrix-cross.log
    matrix_macos || failed=1
    : >"$log"
    for target in "${CROSS_TARGETS[@]}"; do
        matrix_step "cross: the library and the program compile for $target" "$log" \
            cross_compile "$BUILD/platforms/$target" "$ZIG" cc -target "$target" || failed=1
    done
    return $failed
}

# arm64_unpack DIRECTORY PACKAGE...: unpacks the ARM64 packages and their dependencies, without running their scripts
arm64_unpack() {
    local package apt=(private_apt "$1.apt" deb -o APT::Architecture=arm64 -o APT::Architectures=arm64)
    rm -rf --one-file-system "$1" "$1.apt"
    "${apt[@]}" update && "${apt[@]}" install --yes --download-only --no-install-recommends "${@:2}" &&
        mkdir -p "$1"/{usr/{bin,lib,sbin},var/lib/dpkg} && ln -s usr/{bin,lib,sbin} "$1/" || return
    for package in "$1".apt/cache/archives/*.deb; do
        dpkg-deb --fsys-tarfile "$package" | tar x --keep-directory-symlink -C "$1" || return
        # phpize asks dpkg for the version of libtool.
        { dpkg-deb --field "$package" && printf 'Status: install ok installed\n\n'; } >>"$1/var/lib/dpkg/status" || return
    done
    rm -rf "$1.apt"
}

# arm64_sysroot DIRECTORY: unpacks the libraries into DIRECTORY/sysroot. Installing them could upgrade the host's own.
arm64_sysroot() {
    local link
    arm64_unpack "$1/unpacked" "${ARM64_LIBRARIES[@]}" || return
    # Absolute links would point to the host's files.
    find "$1/unpacked" -lname '/*' | while read -r link; do ln -sfn "$1/sysroot$(readlink "$link")" "$link"; done
    mv "$1/unpacked" "$1/sysroot"
}

matrix_arm64_library() {
    local sysroot=$BUILD/arm64/sysroot
    . "$ROOT/tools/dev/suites.sh"
    need_packages test servers arm64
    [ -d "$sysroot" ] || step "unpacking the ARM64 libraries" "$BUILD/logs/arm64-libraries.log" arm64_sysroot "$BUILD/arm64"
    BUILD=$BUILD/arm64
    CONFIGURE_OPTIONS+=(--build="$(cc -dumpmachine)" --host=aarch64-linux-gnu --with-{redis,pgsql,mysql}
        CC="aarch64-linux-gnu-gcc --sysroot=$sysroot")
    export PKG_CONFIG_SYSROOT_DIR=$sysroot PKG_CONFIG_LIBDIR=$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig
    export TEST_WRAPPER=qemu-aarch64-static QEMU_LD_PREFIX=$sysroot QEMU_CPU=$ARM64_CPU JOBQUEUE_TEST_SLOW=1
    run_suites unit contract
}

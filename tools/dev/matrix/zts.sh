# SPDX-License-Identifier: MIT
# ./dev matrix zts: tests the extension in a thread-safe PHP. Debian does not package one, so the first run builds a
# minimal one from Debian's source package into build/zts/. The extension is then compiled against it and runs the
# phpt tests and a multi-threaded program.
# shellcheck shell=bash

# Enable only what the suite needs, and favour build time over PHP's own speed.
ZTS_OPTIONS=(--enable-zts --disable-all --enable-cli --enable-embed=static --enable-pcntl --enable-posix --with-sqlite3 --enable-pdo
    --with-pdo-sqlite --enable-opcache --disable-cgi --disable-phpdbg CFLAGS=-O0)

zts_php() (
    # Debian's patches assume Debian's directory layout, so this builds upstream PHP.
    upstream_source "$1" "php$("$PHP" -n -r 'echo PHP_MAJOR_VERSION, ".", PHP_MINOR_VERSION;')" &&
        mkdir -p "$1/build" && cd "$1/build" &&
        ../source/configure --prefix="$1/php" "${ZTS_OPTIONS[@]}" && make -j"$(nproc)" && make install &&
        echo "${ZTS_OPTIONS[*]}" >"$1/options" && rm -rf "$1/build" "$1/source" "$1/fetched" "$1/apt"
)

# The test program embeds PHP like an application server, so it must export PHP's symbols to the extension.
zts_threads() {
    local config=$1/php/bin/php-config directory
    directory=$(mktemp -d)
    # shellcheck disable=SC2046 # word splitting is intended
    cc -std=gnu11 -Wall -Werror -Wno-unused-parameter -g -pthread "$ROOT/tests/release/package/threads.c" -o "$1/threads" -rdynamic \
        $("$config" --includes) "$1/php/lib/libphp.a" $("$config" --libs) &&
        echo "extension=$1/php-ext-bundled/modules/jobqueue.so" >"$directory/jobqueue.ini" &&
        THREADS_DIRECTORY=$directory PHP_INI_SCAN_DIR=$directory timeout 120 "$1/threads" "$ROOT/tests/release/package/threads.php" &&
        # 6 threads x 5 requests x 20 jobs; any thread may run any job
        [ "$(sort -u "$directory/completed" | wc -l)" = 600 ] && [ "$(wc -l <"$directory/completed")" = 600 ] && rm -rf "$directory"
}

matrix_zts() {
    local zts=$ROOT/build/zts PHP=$PHP log=$BUILD/logs/matrix-zts.log
    [ "$(cat "$zts/options" 2>/dev/null)" = "${ZTS_OPTIONS[*]}" ] || {
        rm -rf "$zts"
        step "building a thread-safe PHP (some minutes, once)" "$BUILD/logs/zts-php.log" zts_php "$zts"
    }
    PHP=$zts/php/bin/php
    export PHP_CONFIG=$zts/php/bin/php-config PHPIZE=$zts/php/bin/phpize
    "$PHP" -n -r 'exit(PHP_ZTS ? 0 : 1);' || die "$PHP is not thread-safe"
    matrix_step "zts: it compiles without a warning" "$log" env CFLAGS="-O1 -g -Werror" MAKEFLAGS=-j"$(nproc)" \
        "$ROOT/tools/compile/php-ext" "$zts" --bundled || return 1
    matrix_step "zts: the PHP suite passes" "$log" zts_suite "$zts/php-ext-bundled/modules/jobqueue.so" || return 1
    matrix_step "zts: threads run jobs concurrently" "$log" zts_threads "$zts"
}

zts_suite() {
    NO_INTERACTION=1 REPORT_EXIT_STATUS=1 TEST_PHP_EXECUTABLE=$PHP TEST_TIMEOUT=120 "$PHP" "$("$PHP_CONFIG" --prefix)/lib/php/build/run-tests.php" \
        -q --offline --no-color --show-diff -d "extension=$1" "$ROOT/phpt"
}

# SPDX-License-Identifier: MIT
# When a build dependency is missing, the PHP extension's configure script fails and names the Debian package.
# $SHARED is a temporary directory that all tests of this file use.
load helpers

setup_file() {
    cd "$SHARED"
    mkdir source
    tar xzf "$(release_dir php)"/jobqueue-*.tgz --strip-components=1 -C source
    cd source
    "$PHPIZE"
}

setup() {
    cd "$SHARED/source"
    all_libraries
}

# configure_fails REGEX [ARGUMENT...]: asserts that configure prints this error and creates no Makefile.
configure_fails() {
    rm -f Makefile
    run ! env PATH="${CONFIGURE_PATH:-$PATH}" ./configure "--with-php-config=$PHP_CONFIG" "${@:2}"
    output_matches "error: .*$1"
    [ ! -e Makefile ]
}

@test "no compiler" { CONFIGURE_PATH=$(path_without compiler) configure_fails 'no C compiler .*build-essential'; }
@test "a broken compiler" { CC=false configure_fails 'build-essential'; }
@test "no make" { CONFIGURE_PATH=$(path_without make) configure_fails 'make is missing .*install make'; }

@test "no pkg-config" {
    CONFIGURE_PATH=$(path_without pkg-config) configure_fails 'pkg-config is missing.*install pkg-config'
}

@test "PHP is too old" {
    write_script "$BATS_TEST_TMPDIR/php-config" \
        "case \"\$*\" in --vernum) echo 80129 ;; --version) echo 8.1.29 ;; *) exec '$PHP_CONFIG' \"\$@\" ;; esac"
    PHP_CONFIG=$BATS_TEST_TMPDIR/php-config configure_fails 'PHP 8\.2 or later.*php-config.* 8\.1\.29.*php8\.2-dev'
}

@test "no msgpack" {
    only_libraries libcrypto=3.0 sqlite3=3.40
    configure_fails 'msgpack >= 3 .*install libmsgpack-dev\)'
}

@test "no libcrypto" {
    only_libraries msgpack=3.3 sqlite3=3.40
    configure_fails 'libcrypto >= 1\.1\.1 .*install libssl-dev\)'
}

@test "no store's library" {
    only_libraries msgpack=3.3 libcrypto=3.0
    configure_fails 'sqlite3 >= 3\.35 .*install libsqlite3-dev\)'
}

@test "SQLite is too old and is the only store" {
    only_libraries msgpack=3.3 libcrypto=3.0 sqlite3=3.27
    configure_fails 'sqlite3 >= 3\.35 \(.* 3\.27\) .*install libsqlite3-dev\)'
}

@test "an old SQLite is left out if there is another store" {
    only_libraries msgpack=3.3 libcrypto=3.0 sqlite3=3.34 libpq=15
    run -0 ./configure "--with-php-config=$PHP_CONFIG"
    grep -q JOBQ_WITH_SQLITE=0 Makefile
    run ! grep -q driver/sqlite/ Makefile
}

@test "several missing libraries are reported together" {
    only_libraries
    configure_fails 'install libmsgpack-dev libssl-dev libsqlite3-dev\)'
}

@test "a requested driver has no client library" {
    only_libraries msgpack=3.3 libcrypto=3.0 sqlite3=3.40
    configure_fails 'libhiredis-dev libssl-dev zlib1g-dev' --with-jobqueue-redis
    configure_fails 'libpq-dev' --with-jobqueue-pgsql
    configure_fails 'libmariadb-dev' --with-jobqueue-mysql
}

@test "--with-libjobqueue finds no library" {
    configure_fails 'pkg-config .*libjobqueue .*libjobqueue-dev' --with-libjobqueue
    configure_fails 'jobqueue/jobqueue\.h .*"/nowhere/include" .*libjobqueue-dev' --with-libjobqueue=/nowhere
}

@test "--with-libjobqueue finds an older library" {
    old=$BATS_TEST_TMPDIR/old
    mkdir -p "$old/include/jobqueue" "$old/lib"
    echo '#define JOBQ_VERSION "0.0.9"' | tee "$old/include/jobqueue/version.h" >"$old/include/jobqueue/jobqueue.h"
    configure_fails '/old/include".* 0\.0\.9' --with-libjobqueue="$old"
}

@test "composer.json is valid for PIE and lists only options that configure accepts" {
    ./configure --help >"$BATS_TEST_TMPDIR/help"
    "$PHP" -n "$BATS_TEST_DIRNAME/check_pie_metadata.php" "$ROOT" "$BATS_TEST_TMPDIR/help"
}

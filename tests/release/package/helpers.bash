# SPDX-License-Identifier: MIT
# Builds the release packages for the packaging tests, and simulates machines that lack build dependencies.
# shellcheck shell=bash disable=SC2034 # the tests use the variables
load ../../helpers

export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_CACHE_DIR=1 PIP_NO_INDEX=1
# The tests must use the installed packages, not the development build.
unset PYTHONPATH LD_LIBRARY_PATH JOBQUEUE_INCDIR JOBQUEUE_LIBDIR JOBQUEUE_SYSTEM MAKEFLAGS MFLAGS MAKELEVEL

CHECK_SERVE=$ROOT/tests/release/package/check-serve

# release_dir source|php|python|composer: prints the directory that holds the output of tools/package-KIND.
# Each package is built once per ./dev test run, in $JOBQUEUE_TEST_PACKAGES.
release_dir() (
    directory=${JOBQUEUE_TEST_PACKAGES:-$SHARED/releases}/$1
    mkdir -p "$directory"
    exec 9>"$directory.lock"
    flock 9
    if [ ! -e "$directory.done" ]; then
        CFLAGS=-O0 "$ROOT/tools/package/$1" "$directory" >&2 9>&- || exit
        touch "$directory.done"
    fi
    echo "$directory"
)

# private_pecl DIRECTORY: creates DIRECTORY/bin/pecl, which installs extensions into DIRECTORY/ext.
private_pecl() {
    mkdir -p "$1/ext"
    write_script "$1/bin/php-config" \
        "[ \"\$*\" != --extension-dir ] || { echo '$1/ext'; exit; }" \
        "[ \"\$*\" != --prefix ] || { echo '$1'; exit; }" \
        "exec '$PHP_CONFIG' \"\$@\""
    write_script "$1/bin/phpize" "exec '$PHPIZE' \"\$@\""
    write_script "$1/bin/pecl" \
        "exec '$(command -v pecl)' -C '$1/pear.conf' -c '$1/pear.conf' -d php_prefix='$1/bin/' -d ext_dir='$1/ext' \"\$@\""
    pear config-create "$1" "$1/pear.conf" >/dev/null
}

# only_libraries NAME=VERSION...: makes pkg-config report these libraries and no others.
only_libraries() {
    local library
    PKG_CONFIG_LIBDIR=$(mktemp -d "$BATS_TEST_TMPDIR/pkgconfig-XXXX")
    export PKG_CONFIG_LIBDIR
    for library; do
        printf 'Name: x\nDescription: x\nVersion: %s\n' "${library#*=}" >"$PKG_CONFIG_LIBDIR/${library%%=*}.pc"
    done
}
all_libraries() { only_libraries msgpack=3.3 libcrypto=3.0 sqlite3=3.40 hiredis=1.0 openssl=3.0 zlib=1.2 libpq=15 libmariadb=3.3; }

# path_without compiler|pkg-config|make: prints a value for PATH that has every other system program.
path_without() {
    local directory=$BATS_TEST_TMPDIR/without-$1 pattern
    case $1 in
        compiler) pattern='(cc|gcc|clang|c89|c99|tcc)(-[0-9.]+)?|c[89]9-gcc' ;;
        pkg-config) pattern='pkg(conf|-config)' ;;
        make) pattern='g?make' ;;
    esac
    mkdir "$directory"
    find -L /usr/local/bin /usr/bin -maxdepth 1 -type f 2>/dev/null |
        grep -vE "/([a-z0-9_]*-linux-gnu-)?($pattern)\$" | xargs ln -sft "$directory"
    echo "$directory"
}

# SPDX-License-Identifier: MIT
# ./dev matrix interpreters: the PHP and Python suites on versions that are newer than those of Debian 12.
# ./dev matrix php-8.5 runs one of them. micromamba installs the interpreters from conda-forge into build/interpreters/.
# ./dev matrix trixie tests PHP 8.4.
# shellcheck shell=bash disable=SC1091,SC2034

INTERPRETER_VERSIONS=(python-3.12 python-3.13 python-3.14 php-8.5)

# The module uses Python's stable ABI, so every version imports the same build.
matrix_python() {
    local prefix=$BUILD/interpreters/$1
    need_packages test servers
    conda_environment "$prefix" "python=${1#*-}" pytest pytest-asyncio mypy msgpack-python psycopg pymysql numpy sentry-sdk django croniter
    . "$ROOT/tools/dev/suites.sh"
    TEST_PYTHON=$prefix/bin/python matrix_step "$1: the Python suite passes" "$BUILD/logs/matrix-$1.log" run_suites python
}

# The extension is compiled for each version and linked with the library in build/.
matrix_php() {
    local prefix=$BUILD/interpreters/$1 log=$BUILD/logs/matrix-$1.log
    conda_environment "$prefix" "php=${1#*-}"
    build_library
    ln -sfn "$BUILD/.libs" "$prefix/.libs"
    export PHP_CONFIG=$prefix/bin/php-config PHPIZE=$prefix/bin/phpize LD_LIBRARY_PATH=$BUILD/.libs
    matrix_step "$1: the extension compiles" "$log" "$ROOT/tools/build-php-ext" "$prefix" &&
        TEST_PHP_EXECUTABLE=$prefix/bin/php JOBQUEUE_EXTENSION=$prefix/php-ext/modules/jobqueue.so \
            matrix_step "$1: the phpt tests pass" "$log" "$ROOT/phpt/run" sqlite
}

matrix_interpreters() {
    local version failed=0
    for version in "${INTERPRETER_VERSIONS[@]}"; do ("matrix_${version%-*}" "$version") || failed=1; done
    return $failed
}

# SPDX-License-Identifier: MIT
# ./dev matrix interpreters: the PHP and Python suites on versions that are newer than those of Debian 12.
# ./dev matrix php-8.5 runs one of them. micromamba installs the interpreters from conda-forge into build/interpreters/.
# ./dev matrix trixie tests PHP 8.4.
# ./dev matrix symfony runs the Symfony suite on Symfony 6.4, and on 8, which needs PHP 8.4 or later.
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

# use_php php-VERSION LOG: compiles the extension for that PHP, links it with the library in build/, and selects both for the tests
use_php() {
    local prefix=$BUILD/interpreters/$1
    conda_environment "$prefix" "php=${1#*-}"
    build_library
    ln -sfn "$BUILD/.libs" "$prefix/.libs"
    export PHP_CONFIG=$prefix/bin/php-config PHPIZE=$prefix/bin/phpize LD_LIBRARY_PATH=$BUILD/.libs \
        TEST_PHP_EXECUTABLE=$prefix/bin/php JOBQUEUE_EXTENSION=$prefix/php-ext/modules/jobqueue.so
    matrix_step "$1: the extension compiles" "$2" "$ROOT/tools/compile/php-ext" "$prefix"
}

matrix_php() {
    local log=$BUILD/logs/matrix-$1.log
    use_php "$1" "$log" && matrix_step "$1: the phpt tests pass" "$log" "$ROOT/phpt/run" sqlite
}

# run_symfony_suite MAJOR_VERSION LOG: PHPStan checks the bundle against Symfony 7.4 only.
run_symfony_suite() {
    SYMFONY_VERSION=$1 JOBQUEUE_TEST_STORES=sqlite matrix_step "symfony: the suite passes on Symfony $1" "$2" \
        "$PYTHON" -B -m pytest -q -rfEs -p no:cacheprovider -p tests.selection integrations/symfony/tests
}

matrix_symfony() {
    local log=$BUILD/logs/matrix-symfony.log failed=0
    . "$ROOT/tools/dev/suites.sh"
    need_packages test libraries composer
    build_all
    export_test_environment
    cd "$ROOT" || return
    run_symfony_suite 6 "$log" || failed=1
    use_php php-8.5 "$log" && run_symfony_suite 8 "$log" || failed=1
    return $failed
}

matrix_interpreters() {
    local version failed=0
    for version in "${INTERPRETER_VERSIONS[@]}"; do ("matrix_${version%-*}" "$version") || failed=1; done
    return $failed
}

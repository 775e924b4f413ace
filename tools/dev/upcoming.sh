# SPDX-License-Identifier: MIT
# ./dev upcoming [FRAMEWORK...]: runs the adapters' tests on SQLite against the frameworks' development branches.
# Composer takes the newest branch that the adapter allows, and pip takes `main` from GitHub.
# shellcheck shell=bash disable=SC1091

. "$ROOT/tools/dev/matrix.sh"
. "$ROOT/tools/dev/suites.sh"

FRAMEWORKS=(laravel symfony django celery)

# upcoming_tests NAME PYTHON PYTEST-ARGUMENT...
upcoming_tests() {
    matrix_step "$1: the tests pass" "$LOG" "$2" -B -m pytest -q --tb=short -p no:cacheprovider -p tests.selection "${@:3}"
}

# upcoming_php NAME PACKAGE
upcoming_php() {
    local tests=integrations/$1/tests
    use_php php-8.5 "$LOG" || return
    export JOBQUEUE_BUILD=$BUILD/upcoming/$1 JOBQUEUE_UPCOMING=$2 LARAVEL_VERSION=13 SYMFONY_VERSION=8
    mkdir -p "$JOBQUEUE_BUILD" &&
        matrix_step "$1: the branch is installed" "$LOG" "$tests/install-app" "$JOBQUEUE_BUILD" &&
        upcoming_tests "$1" "$PYTHON" "$tests"/test_*.py
}

# upcoming_python NAME ENVIRONMENT-FILE TEST-FILE...
upcoming_python() {
    local prefix=$BUILD/upcoming/$1
    conda_environment "$prefix" --file="$ROOT/tests/applications/frameworks/$2" pip
    matrix_step "$1: the branch is installed" "$LOG" \
        "$prefix/bin/python" -m pip install --upgrade "git+https://github.com/$1/$1@main" &&
        upcoming_tests "$1" "$prefix/bin/python" "${@:3}"
}

upcoming_laravel() { upcoming_php laravel laravel/framework; }
upcoming_symfony() { upcoming_php symfony symfony/messenger; }
upcoming_django() { upcoming_python django environment.yml tests/applications/frameworks/test_django.py; }
upcoming_celery() { upcoming_python celery environment-django52.yml tests/applications/frameworks/celery/test_celery*.py; }

upcoming() {
    local framework failed=0
    [ $# -gt 0 ] || set -- "${FRAMEWORKS[@]}"
    build_all
    export JOBQUEUE_TEST_STORES=sqlite
    servers_for_tests
    export_test_environment
    cd "$ROOT" || return
    for framework; do
        LOG=$BUILD/logs/upcoming-$framework.log
        rm -rf "$BUILD/upcoming/$framework" "$LOG"
        ("upcoming_$framework") || failed=1
    done
    return $failed
}

# SPDX-License-Identifier: MIT
# ./dev matrix servers: the contract suite on the oldest and newest supported version of each server.
# ./dev matrix mysql-8.4 runs one of them. micromamba installs the servers from conda-forge into
# JOBQUEUE_MATRIX_DIR (default: /var/tmp/jobqueue-servers-UID), where they are kept for later runs. When the tests
# run as root, the user postgres must be able to read that directory.
# shellcheck shell=bash disable=SC1091

SERVER_VERSIONS=(mysql-8.4 mysql-9.6 postgresql-12 postgresql-18 redis-6.2 redis-8.8 valkey-9.1)

# matrix_server NAME-VERSION: call it in a subshell; the server is removed when that exits.
matrix_server() {
    local base=${JOBQUEUE_MATRIX_DIR:-/var/tmp/jobqueue-servers-$UID} name=${1%-*} log=$BUILD/logs/matrix-$1.log
    local prefix=$base/$1 package=$name-server owner=$BASHPID driver kind dsn
    mkdir -p "$base"
    [ -O "$base" ] || die "$base belongs to another user: set JOBQUEUE_MATRIX_DIR to a directory of your own"
    case $name in
        mysql) driver=mysql; export MYSQLD=$prefix/bin/mysqld ;;
        postgresql) driver=pgsql package=postgresql; export PG_BIN=$prefix/bin ;;
        redis | valkey) driver=redis; export REDIS_SERVER=$prefix/bin/$name-server ;;
    esac
    need_packages test servers
    # Old PostgreSQL packages need tzdata but do not depend on it.
    conda_environment "$prefix" "$package=${1##*-}" tzdata

    . "$ROOT/tools/dev/suites.sh"
    kind=${SERVER_OF[$driver]}
    dsn=$("$ROOT/tools/server" start "$kind" "$(mktemp -d)" --owner "$owner") || die "cannot start $1"
    export "JOBQUEUE_TEST_${kind^^}=$dsn"
    # Run only this driver's tests.
    # The name is global and distinct, because the callers of built_drivers have a local variable `driver`.
    DRIVER_UNDER_TEST=$driver
    # shellcheck disable=SC2317 # called by run_suites
    built_drivers() { echo "$DRIVER_UNDER_TEST"; }
    matrix_step "$1: the contract suite passes" "$log" run_suites contract
}

matrix_servers() {
    local version failed=0
    for version in "${SERVER_VERSIONS[@]}"; do (matrix_server "$version") || failed=1; done
    return $failed
}

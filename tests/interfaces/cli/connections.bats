# SPDX-License-Identifier: MIT
#
# Selecting a store: DSN errors, named connections, missing SQLite files, migrate and ping.

load helpers

PASSWORD=s3cret

# assert_dsn_error STATUS MESSAGE DSN: commands fail with one error line (rule J1) that does
# not contain the password (rule P2).
assert_dsn_error() {
    local command
    for command in workers 'push a' stats; do
        # shellcheck disable=SC2086
        assert_error "$1" "$2" $command --dsn="$3"
        refute_stderr_contains "$PASSWORD"
    done
}

# assert_driver_error DRIVER STATUS MESSAGE DSN: like assert_dsn_error, for an optional driver.
assert_driver_error() {
    if has_driver "$1"; then
        assert_dsn_error "${@:2}"
    else
        assert_dsn_error 2 'is not part of this build' "$4"
    fi
}

# check_sql_login_errors DRIVER
check_sql_login_errors() {
    use_store "$1"
    [[ $JOBQUEUE_DSN =~ ^([a-z]+)://([^@]*)@([^/]*)/([^?]*) ]]
    local scheme=${BASH_REMATCH[1]} user=${BASH_REMATCH[2]} address=${BASH_REMATCH[3]}
    local database=${BASH_REMATCH[4]}
    assert_dsn_error 2 no_such_user "$scheme://no_such_user:$PASSWORD@$address/$database"
    assert_dsn_error 2 no_such_database "$scheme://$user@$address/no_such_database"
}

@test "doctor prints the round-trip time, and migrate --quiet prints nothing" {
    export JOBQUEUE_DSN=memory:
    run_jobqueue '[03]' doctor
    grep -E 'round trips took [0-9.]+ ms' stdout.txt
    run_jobqueue 0 migrate --quiet
    assert_silent
}

@test "a malformed DSN or an unknown scheme is rejected" {
    assert_dsn_error 2 'unknown store "nosuch"' nosuch:x
    assert_dsn_error 2 'did you mean "redis"' redsi://h
    assert_dsn_error 2 'DSN' ://
    assert_dsn_error 2 'port' "redis://u:$PASSWORD@127.0.0.1:99999"
}

@test "invalid DSN options are rejected before a file is created" {
    assert_dsn_error 2 'nosuch' 'sqlite:x.db?nosuch=1'
    assert_dsn_error 2 'read_timeout' 'sqlite:x.db?read_timeout=soon'
    assert_dsn_error 2 'read_timeout' 'sqlite:x.db?raed_timeout=1'
    assert_dsn_error 2 'processes' 'sqlite:x.db?processes=1'
    assert_dsn_error 2 'no option "prefix"' 'sqlite:x.db?prefix=a'
    assert_dsn_error 2 'no option "synchronous"' 'memory:?synchronous=full'
    [ ! -e x.db ]
}

@test "sqlite: an unusable path is rejected" {
    mkdir directory.db
    echo 'this is a text file, despite its extension' >text.db
    assert_dsn_error 2 'has no file name' sqlite:
    assert_dsn_error 2 'memory:' sqlite::memory:
    assert_dsn_error 2 'must not contain a host' "sqlite://u:$PASSWORD@h/x.db"
    assert_dsn_error 2 'does not exist' sqlite:no/such/x.db
    assert_dsn_error 2 'does not exist' "sqlite:$TEST_DIR/no/such/x.db"
    assert_dsn_error 2 'directory.db' "sqlite:$TEST_DIR/directory.db"
    assert_dsn_error 2 'not an SQLite database' "sqlite:$TEST_DIR/text.db"
}

# bats test_tags=redis
@test "redis: an unreachable server exits with 1 and an invalid DSN with 2" {
    assert_driver_error redis 1 '127.0.0.1' "redis://u:$PASSWORD@127.0.0.1:1"
    assert_driver_error redis 1 'no-such-host.invalid' "redis://u:$PASSWORD@no-such-host.invalid"
    assert_driver_error redis 1 'redis' "redis+unix://:$PASSWORD@/no/such.sock?prefix=x"
    assert_driver_error redis 2 'redis' "redis://u:$PASSWORD@127.0.0.1/x"
    assert_driver_error redis 2 'no option "schema"' 'redis://127.0.0.1?schema=x'
}

# bats test_tags=postgres
@test "postgresql: an unreachable server exits with 1 and an invalid DSN with 2" {
    prefix=postgresql://u:$PASSWORD
    assert_driver_error postgresql 1 '127.0.0.1' "$prefix@127.0.0.1:1/d"
    assert_driver_error postgresql 1 'refused. Is the server' "$prefix@127.0.0.1:1/d"
    assert_driver_error postgresql 1 'no-such-host.invalid' "$prefix@no-such-host.invalid/d"
    assert_driver_error postgresql 2 'nosuch' "$prefix@127.0.0.1/d?nosuch=1"
    assert_driver_error postgresql 2 'no option "prefix"' "$prefix@127.0.0.1/d?prefix=x"
    assert_driver_error postgresql 2 'schema' "$prefix@127.0.0.1/d?schema=pg_x"
}

# bats test_tags=mariadb
@test "mysql: an unreachable server exits with 1 and an invalid DSN with 2" {
    prefix=mysql://u:$PASSWORD
    assert_driver_error mysql 1 '127.0.0.1' "$prefix@127.0.0.1:1/d"
    assert_driver_error mysql 1 'no-such-host.invalid' "$prefix@no-such-host.invalid/d"
    assert_driver_error mysql 2 'database' "$prefix@127.0.0.1"
    assert_driver_error mysql 2 'no option "listen"' "$prefix@127.0.0.1/d?listen=false"
}

# bats test_tags=redis
@test "redis: a wrong database, user or CA file exits with 2" {
    use_store redis
    [[ $JOBQUEUE_DSN =~ ^([a-z]+)://([^@]*@)?([^/?]*) ]]
    scheme=${BASH_REMATCH[1]} address=${BASH_REMATCH[3]}
    assert_dsn_error 2 'redis' "$scheme://$address/4000"
    assert_dsn_error 2 'redis' "$scheme://no_such_user:$PASSWORD@$address"
    assert_dsn_error 2 '/no/such/file.pem' "rediss://$address?ca=/no/such/file.pem"
}

# bats test_tags=postgres
@test "postgresql: a wrong user or database exits with 2" { check_sql_login_errors postgresql; }
# bats test_tags=mariadb
@test "mysql: a wrong user or database exits with 2" { check_sql_login_errors mysql; }

# bats test_tags=redis
@test "redis: the password is checked and never printed (rule P2)" {
    start_server redis --durable -- --requirepass "$PASSWORD"
    address=${JOBQUEUE_DSN#*://}
    assert_dsn_error 2 'redis' "redis://$address"
    assert_dsn_error 2 'redis' "redis://:${PASSWORD}x@$address"
    run_jobqueue 0 doctor --dsn="redis://:$PASSWORD@$address"
    assert_stdout_contains ' ms'
    refute_stdout_contains "$PASSWORD"
    run_jobqueue 0 doctor --dsn="redis://:$PASSWORD@$address" --json
    assert_stdout_contains '"healthy":true'
    refute_stdout_contains "$PASSWORD"
}

# bats test_tags=redis
@test "redis: an unresponsive server times out (rule J1)" {
    start_server redis -- --requirepass "$PASSWORD"
    "$SERVER" freeze "$SERVER_DIR"
    assert_error 1 'redis' workers \
        --dsn="redis://:$PASSWORD@${JOBQUEUE_DSN#*://}?read_timeout=1&connect_timeout=1"
    refute_stderr_contains "$PASSWORD"
}

@test "a connection name is resolved through JOBQUEUE_DSN_NAME" {
    export JOBQUEUE_DSN_SHOP_DB=$JOBQUEUE_DSN
    unset JOBQUEUE_DSN
    push a --dsn=shop-db
    run_jobqueue 0 migrate --dsn=shop-db --json
    assert_stdout_contains '"connection":"shop-db"' '"driver":"sqlite"'
    export JOBQUEUE_DSN=shop-db
    assert_stats default '"ready":1'
    run_jobqueue 0 work shop-db --exec=true --once --quiet
}

@test "an undefined or invalid named connection is rejected" {
    export JOBQUEUE_DSN_SHOP=nosuch:x
    assert_usage_error 'unknown store "nosuch"' stats --dsn=shop
    assert_usage_error 'unknown store "nosuch"' work shop --exec=true --quiet
    assert_dsn_error 2 'set JOBQUEUE_DSN_NOWHERE' nowhere
    assert_usage_error 'set JOBQUEUE_DSN_NOWHERE' work nowhere --exec=true --quiet
    JOBQUEUE_DSN=nowhere assert_usage_error 'set JOBQUEUE_DSN_NOWHERE' stats
}

# assert_reports_missing_store STATUS ARGUMENT...
assert_reports_missing_store() {
    run_jobqueue "$@"
    assert_stderr_contains "there is no store at $JOBQUEUE_DSN"
}

@test "commands that only read or delete jobs do not create a missing store" {
    export JOBQUEUE_DSN=sqlite:$TEST_DIR/missing.db
    assert_reports_missing_store 0 stats
    assert_reports_missing_store 0 stats --json
    assert_reports_missing_store 0 jobs --state=dead
    assert_reports_missing_store 0 workers
    assert_reports_missing_store 0 capacity a
    assert_reports_missing_store 0 clear a --force
    assert_reports_missing_store 1 jobs a
    assert_reports_missing_store 1 show a
    assert_reports_missing_store 1 retry a
    assert_reports_missing_store 1 delete --all
    assert_reports_missing_store 1 delete --all
    assert_reports_missing_store 1 delete --older-than=1s
    assert_reports_missing_store 1 cancel a
    assert_reports_missing_store 2 status a --max=1
    assert_reports_missing_store 0 limit
    assert_reports_missing_store 0 schedule
    assert_reports_missing_store 2 doctor
    run_jobqueue 0 stats --quiet --json
    assert_silent
    [ ! -e missing.db ]
}

@test "control commands create a missing store and say so" {
    export JOBQUEUE_DSN=sqlite:$TEST_DIR/missing.db
    # shellcheck disable=SC2086
    for command in 'pause --force a' 'resume a' 'capacity a 3' restart; do
        rm -f missing.db*
        run_jobqueue 0 $command
        assert_stderr_contains "creating a new store at $JOBQUEUE_DSN"
        run_jobqueue 0 $command
        refute_stderr_contains 'creating a new store'
    done
    assert_stdout_contains 'restart requested'
    run_jobqueue 0 stats
    assert_stderr_contains 'no queues yet'
    refute_stderr_contains 'there is no store'
}

@test "migrate=false prevents the creation of a missing store" {
    run_jobqueue 2 restart --dsn="sqlite:$TEST_DIR/missing.db?migrate=false"
    assert_stderr_contains 'the file does not exist'
    refute_stderr_contains 'creating a new store'
}

# Rule B11.
@test "creating the default store prints its path once" {
    unset JOBQUEUE_DSN
    # shellcheck disable=SC2086
    for command in migrate 'work --exec=true --stop-when-empty'; do
        rm -f jobqueue.db*
        run_jobqueue 0 $command
        [ "$(grep -c "creating .*$(pwd -P)/jobqueue.db" stderr.txt)" = 1 ]
        run_jobqueue 0 $command
        refute_stderr_contains creating
    done
}

@test "serve does not create the default store" {
    unset JOBQUEUE_DSN
    run_jobqueue 2 serve
    assert_stderr_contains "there is no store at sqlite:$(pwd -P)/jobqueue.db"
}

@test "work accepts the command line of an old Laravel worker" {
    JOBQUEUE_DSN_REDIS=$JOBQUEUE_DSN run_jobqueue 0 queue:work redis --daemon --force -n -vvv \
        --no-interaction --no-ansi --queue=a,b --sleep=3 --tries=3 --delay=0 --memory=128 --rest=0 \
        --timeout=0 --max-jobs=0 --max-time=3600 --name=default --quiet --exec=true --stop-when-empty
}

@test "only work and migrate create the default store (rule B11)" {
    unset JOBQUEUE_DSN
    run_jobqueue 2 push a
    assert_stderr_contains JOBQUEUE_DSN migrate
    run_jobqueue 2 push - <<<'{"name": "a"}'
    run_jobqueue 2 schedule often a --every=60
    run_jobqueue 2 capacity default 5
    run_jobqueue 2 limit default --concurrency=5
    run_jobqueue 2 restart
    run_jobqueue 2 pause default
    run_jobqueue 2 resume default
    [ ! -e jobqueue.db ]
}

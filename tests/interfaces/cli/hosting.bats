# SPDX-License-Identifier: MIT
#
# Servers as hosting providers and Helm charts set them up.

load helpers

# start_sentinel LINE...: starts Redis with the password "s3cret" and a sentinel with the given
# configuration lines, and points JOBQUEUE_DSN to the sentinel.
start_sentinel() {
    local port
    start_server redis --durable -- --requirepass s3cret
    [[ $JOBQUEUE_DSN =~ :([0-9]+) ]]
    port=$(python3 -c 'import socket; print(socket.create_server(("", 0)).getsockname()[1])')
    printf '%s\n' "port $port" 'bind 127.0.0.1' "$@" \
        "sentinel monitor jobs 127.0.0.1 ${BASH_REMATCH[1]} 1" 'sentinel auth-pass jobs s3cret' >conf
    start_background "${REDIS_SERVER:-redis-server}" ./conf --sentinel
    wait_for_log +monitor
    JOBQUEUE_DSN=redis-sentinel://:s3cret@127.0.0.1:$port/jobs
}

# bats test_tags=redis
@test "sentinel: the password of Redis is not required" {
    start_sentinel
    run_jobqueue 0 push a
}

# bats test_tags=redis
@test "sentinel: the password of Redis is accepted" {
    start_sentinel 'requirepass s3cret'
    run_jobqueue 0 push a
}

# bats test_tags=redis
@test "sentinel: its own password is checked and never printed (rule P2)" {
    start_sentinel 'requirepass s3cret2'
    assert_error 2 'set sentinel_password' workers
    assert_error 2 'set sentinel_password' workers --dsn="$JOBQUEUE_DSN?sentinel_password=s3cret3"
    refute_stderr_contains s3cret
    run_jobqueue 0 doctor --json --dsn="$JOBQUEUE_DSN?sentinel_password=s3cret2"
    refute_stdout_contains s3cret
}

# bats test_tags=redis
@test "sentinel: an ACL user needs the documented privileges" {
    local commands='+sentinel|master +sentinel|get-master-addr-by-name +sentinel|ckquorum'
    start_sentinel 'user default off' "user app on >x $commands +subscribe allchannels" \
        "user limited on >x $commands"
    run_jobqueue 0 doctor --dsn="$JOBQUEUE_DSN?sentinel_user=app&sentinel_password=x"
    assert_error 2 +subscribe workers --dsn="$JOBQUEUE_DSN?sentinel_user=limited&sentinel_password=x"
}

# bats test_tags=redis
@test "redis: a worker warns once that jobs can be evicted, even without CONFIG (rule N5)" {
    start_server redis -- --maxmemory-policy allkeys-lru --rename-command CONFIG HIDDEN
    run_worker true
    [ "$(grep -c 'warning: maxmemory-policy is allkeys-lru.*noeviction' stderr.txt)" = 1 ]
}

# bats test_tags=redis
@test "redis: a policy that evicts no jobs is only a note of doctor (rule N5)" {
    start_server redis --durable -- --maxmemory-policy volatile-lru
    run_worker true
    refute_stderr_contains evict
    run_jobqueue 0 doctor
    assert_stdout_contains volatile-lru
}

# bats test_tags=postgres
@test "postgresql: a role that cannot create the schema is told to select another" {
    start_server postgres
    psql -q "$JOBQUEUE_DSN" -c 'CREATE ROLE app LOGIN' -c 'GRANT ALL ON SCHEMA public TO app'
    JOBQUEUE_DSN=$(dsn_with "$JOBQUEUE_DSN" user=app)
    assert_error 2 '?schema=public' push a
    run_jobqueue 0 push a --dsn="$JOBQUEUE_DSN&schema=public"
}

# bats test_tags=postgres
@test "postgresql: verify=true trusts the system's CAs unless libpq has its own" {
    local name data
    start_server postgres
    for name in server other; do
        openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -keyout $name.key -out $name.crt
    done
    data=$(psql -At "$JOBQUEUE_DSN" -c 'SHOW data_directory')
    install -m 600 -o "$(stat -c %u "$data")" server.key server.crt "$data"
    psql -q "$JOBQUEUE_DSN" -c 'ALTER SYSTEM SET ssl = on' -c 'SELECT pg_reload_conf()'
    wait_until jobqueue workers --dsn="$(dsn_with "$JOBQUEUE_DSN" verify=false)"
    JOBQUEUE_DSN=$(dsn_with "$JOBQUEUE_DSN" verify=true)
    SSL_CERT_FILE=server.crt run_jobqueue 0 workers
    SSL_CERT_FILE=other.crt assert_error 1 'verify failed' workers
    SSL_CERT_FILE=server.crt PGSSLROOTCERT=other.crt assert_error 1 'verify failed' workers
}

has_recorded_backlog() {
    redis-cli -u "$JOBQUEUE_DSN" keys '*:activity:*' | grep -q default
}

# bats test_tags=redis
@test "redis: an idle worker leaves its queue alone for the time of --sleep (rule C7)" {
    start_server redis
    start_jobqueue work --exec=true --sleep=3600 --lease=3600 --long-wait=1 --max-jobs=1
    wait_until has_recorded_backlog
    # The worker's loop runs at least every ten seconds.
    capture 124 timeout 11 redis-cli -u "$JOBQUEUE_DSN" monitor
    refute_stdout_contains PING '{jobqueue:default}'
    push a --delay=3
    wait_for_exit 0
}

# Sets maxmemory so that PERCENT of it is used.
fill_redis_to() {
    local used
    redis-cli -u "$JOBQUEUE_DSN" setrange ballast 20000000 x
    used=$(redis-cli -u "$JOBQUEUE_DSN" info memory | sed -n 's/^used_memory:\([0-9]*\).*/\1/p')
    redis-cli -u "$JOBQUEUE_DSN" config set maxmemory $((used * 100 / $1))
}

# bats test_tags=redis
@test "redis: status fails at 80% of maxmemory, and counts all dead jobs (rule N12)" {
    start_server redis
    push a
    run_worker false --tries=1
    fill_redis_to 77
    run_jobqueue 0 status --min-workers=0 --max-dead=1
    fill_redis_to 83
    redis-cli -u "$JOBQUEUE_DSN" acl setuser default -config
    run_jobqueue 3 status --min-workers=0 --max-dead=1
    assert_stderr_contains maxmemory
    run_jobqueue 3 status other --min-workers=0 --json
    assert_stdout_contains 'the store has 1 dead job'
    run_jobqueue 0 queue:monitor default:10
}

# bats test_tags=redis
@test "redis: status passes if maxmemory is 0, evicts keys or is unreadable (rule N12)" {
    start_server redis
    run_jobqueue 0 migrate
    run_jobqueue 0 status --min-workers=0
    fill_redis_to 90
    redis-cli -u "$JOBQUEUE_DSN" config set maxmemory-policy volatile-lru
    run_jobqueue 0 status --min-workers=0
    redis-cli -u "$JOBQUEUE_DSN" config set maxmemory-policy noeviction
    redis-cli -u "$JOBQUEUE_DSN" acl setuser default -info
    run_jobqueue 0 status --min-workers=0
}

# bats test_tags=redis
@test "redis: status fails if the memory is full of keys that cannot be evicted (rule N12)" {
    start_server redis -- --maxmemory-policy volatile-lru
    push a
    fill_redis_to 110
    assert_error 1 OOM push b
    run_jobqueue 3 status --min-workers=0
    assert_stderr_contains 'pushes fail' OOM
}

# bats test_tags=redis
@test "redis: status fails if the server rejects writes after a failed snapshot (rule N12)" {
    start_server redis -- --save '3600 1' --dbfilename blocked
    push a
    mkdir "$(redis-cli -u "$JOBQUEUE_DSN" config get dir | tail -n 1)/blocked"
    redis-cli -u "$JOBQUEUE_DSN" bgsave
    wait_until jobqueue_prints MISCONF push b
    run_jobqueue 3 status --min-workers=0
    assert_stderr_contains MISCONF
}

# bats test_tags=postgres
@test "postgresql: status fails if the database is read-only (rule N12)" {
    start_server postgres
    push a
    run_jobqueue 0 status --min-workers=0 --json
    refute_stdout_contains jobqueue-check
    psql -q "$JOBQUEUE_DSN" -c 'ALTER SYSTEM SET default_transaction_read_only = on' \
        -c 'SELECT pg_reload_conf()'
    wait_until jobqueue_prints read-only push b
    run_jobqueue 3 status --min-workers=0
    assert_stderr_contains 'pushes fail' read-only
}

# bats test_tags=postgres
@test "postgresql: status passes for an account that may only read (rule N12)" {
    start_server postgres
    push a
    psql -q "$JOBQUEUE_DSN" -c 'CREATE ROLE monitor LOGIN' \
        -c 'GRANT USAGE ON SCHEMA jobqueue TO monitor' \
        -c 'GRANT SELECT ON ALL TABLES IN SCHEMA jobqueue TO monitor' \
        -c 'GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA jobqueue TO monitor'
    run_jobqueue 0 status --min-workers=0 --dsn="$(dsn_with "$JOBQUEUE_DSN" user=monitor)"
}

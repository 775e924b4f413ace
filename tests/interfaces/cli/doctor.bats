# SPDX-License-Identifier: MIT
#
# The doctor command on healthy stores and on deliberately misconfigured ones (rule N5). It grades
# each finding as ok, note or problem, and exits with 3 if there is a problem.

load helpers

# assert_problem CHECK MESSAGE [ARGUMENT...]: doctor exits with 3 and reports the problem, followed
# by advice. Leaves the text report in stdout.txt.
assert_problem() {
    run_jobqueue 3 doctor --json "${@:3}"
    assert_stdout_contains "\"severity\":\"problem\",\"check\":\"$1\"" '"healthy":false'
    run_jobqueue 3 doctor "${@:3}"
    grep -q "^problem  $1 .*$2.*: " stdout.txt
}

assert_healthy() {
    run_jobqueue 0 doctor
    refute_stdout_contains 'problem'
}

@test "a healthy store passes every check" {
    assert_healthy
    assert_stdout_contains 'ok       connection' 'round trips' 'ok       clock' "this host's clock" \
        'ok       schema' 'ok       lease' 'library' 'libjobqueue 0.' "file        $TEST_DIR/store"
    run_jobqueue 0 doctor --json
    assert_stdout_contains '{"findings":[{"severity":"ok","check":"library","text":"' \
        '"advice":null}' '],"healthy":true}'
    run_jobqueue 0 doctor --quiet
    assert_silent
}

@test "an unusable store exits with its own error code and still prints valid JSON (rule J1)" {
    export JOBQUEUE_DSN=sqlite:$TEST_DIR/no/such/x.db
    run_jobqueue 2 doctor
    assert_stdout_contains 'problem  connection'
    assert_stderr_contains 'error: '
    run_jobqueue 2 doctor --json
    assert_stdout_contains '"severity":"problem","check":"connection"' '"advice":"' '],"healthy":false}'
}

# bats test_tags=redis
@test "redis: a read timeout that is long compared with the lease is a note" {
    start_server redis --durable
    run_jobqueue 0 doctor --dsn="$JOBQUEUE_DSN?read_timeout=20"
    assert_stdout_contains 'note     lease' 'decrease read_timeout'
}

@test "a long wait for SQLite's lock, as Laravel configures it, does not endanger the lease" {
    run_jobqueue 0 doctor --dsn="$JOBQUEUE_DSN?read_timeout=60"
    assert_stdout_contains 'ok       lease'
}

@test "old ready jobs without a worker are a problem (rule J1)" {
    require_command sqlite3
    push a --queue=mail
    sqlite3 store.db 'UPDATE jobqueue_ready SET available_at = available_at - 120000;
        UPDATE jobqueue_job SET available_at = available_at - 120000'
    assert_problem workers 'queue "mail" has 1 ready job'
    assert_stdout_contains 'no live worker'
}

@test "memory: the lack of durability is a note, and there is no file to check" {
    run_jobqueue 0 doctor --dsn=memory:
    assert_stdout_contains 'memory:' 'note     durability'
    refute_stdout_contains 'ok       file' 'note     file'
}

@test "sqlite: a world-readable file is a note (rule P2)" {
    chmod 0644 store.db
    run_jobqueue 0 doctor
    assert_stdout_contains 'note     mode' 'chmod 0600' '0644'
}

@test "sqlite: a read-only file is a problem, and doctor leaves no files behind" {
    [ "$(id -u)" = 0 ] || skip 'only root can switch users'
    require_command setpriv
    as_other_user=(setpriv --reuid=65534 --clear-groups "$JOBQUEUE_BIN")
    "${as_other_user[@]}" --version || skip 'other users cannot read the build directory'
    chmod 755 .
    chmod 444 store.db
    capture 1 "${as_other_user[@]}" doctor
    assert_stdout_contains 'problem  access' 'cannot be written by this user' 'change its owner to the user'
    assert_stderr_contains 'error: '

    # WAL files created by the other user would lock out the owner of the store.
    chmod 1777 .
    capture '*' "${as_other_user[@]}" doctor
    assert_stdout_contains 'problem  access'
    [ -z "$(find . -uid 65534)" ]
}

@test "sqlite: a network file system is a problem" {
    ${CC:-cc} -shared -fPIC -o fake_nfs.so -x c - <<'END' || skip 'no C compiler'
/* Makes statfs report that every file is on NFS. */
#define _GNU_SOURCE
#include <linux/magic.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>
int statfs(const char *path, struct statfs *out)
{
    long rc = syscall(SYS_statfs, path, out);
    out->f_type = NFS_SUPER_MAGIC;
    return (int)rc;
}
int statfs64(const char *path, struct statfs64 *out) { return statfs(path, (struct statfs *)out); }
END
    capture 2 env LD_PRELOAD="$TEST_DIR/fake_nfs.so" \
        ASAN_OPTIONS="${ASAN_OPTIONS:+$ASAN_OPTIONS:}verify_asan_link_order=0" "$JOBQUEUE_BIN" doctor
    assert_stdout_contains 'problem  file' 'is on NFS' 'move the file to a local disk'
    assert_stderr_contains 'NFS'
}

# bats test_tags=redis
@test "redis: an eviction policy that can delete jobs is a problem" {
    start_server redis --durable -- --maxmemory 100mb --maxmemory-policy allkeys-lru
    assert_problem eviction 'allkeys-lru'
}

# bats test_tags=redis
@test "redis: a disabled append-only file is a problem" {
    start_server redis
    assert_problem durability 'append-only'
}

# bats test_tags=redis
@test "redis: clock skew is a note or a problem, depending on its size" {
    start_server redis --durable --clock
    assert_healthy
    "$SERVER" clock "$SERVER_DIR" 60
    run_jobqueue 3 doctor
    assert_stdout_contains 'problem  clock' "ms ahead of this host's" 'synchronise'
    "$SERVER" clock "$SERVER_DIR" -5
    run_jobqueue 0 doctor
    assert_stdout_contains 'note     clock' "ms behind this host's"
}

# bats test_tags=redis
@test "redis: a lease shorter than ten round trips is a problem" {
    require_command python3
    start_server redis --durable
    start_background python3 "$BATS_TEST_DIRNAME/fixtures/slow_proxy.py" "$(<"$SERVER_DIR/port")"
    wait_for_log '^[0-9]'
    proxy_port=$(<background.log)
    start_jobqueue work --exec=true --lease=1 --quiet
    wait_until jobqueue_prints '"lease":1' workers --json
    assert_problem lease 'round trip took' --dsn="redis://127.0.0.1:$proxy_port"
}

# bats test_tags=postgres
@test "postgresql: fsync=off is a problem" {
    start_server postgres --durable -- -c fsync=off
    assert_problem durability 'fsync is off'
}

# bats test_tags=postgres
@test "postgresql: a schema newer than the library is a problem" {
    require_command psql
    start_server postgres --durable
    jobqueue migrate
    psql -qX "$JOBQUEUE_DSN" -c 'ALTER TABLE jobqueue.jobqueue_schema_version ALTER version SET DEFAULT 99, ALTER compatible_version SET DEFAULT 99'
    run_jobqueue 2 doctor --dsn="$(dsn_with "$JOBQUEUE_DSN" migrate=off)"
    assert_stdout_contains 'problem  connection' 'schema version 99' 'update the library'
}

damage_location_of_schedule() {
    require_command sqlite3
    jobqueue schedule report job --every=3600
    sqlite3 "${JOBQUEUE_DSN#sqlite:}" \
        "UPDATE jobqueue_kv SET value = x'00' WHERE key = CAST('nreport' AS BLOB)"
}

# Rule K11.
@test "a schedule whose location is damaged is named, and can be removed" {
    damage_location_of_schedule
    run_jobqueue 1 schedule report --pause
    assert_stderr_contains 'cannot find schedule "report"' 'remove the schedule'
    run_jobqueue 0 schedule report --remove
    run_jobqueue 0 doctor
}

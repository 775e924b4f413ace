/* SPDX-License-Identifier: MIT
 *
 * Chaos test. Several workers with different leases share one store. Children, dispatchers and
 * masters are killed at random, or suspended for longer than the lease. The ledgers must show that
 * every job completed and that no job was started twice by undisturbed processes.
 *
 * The workload includes unique keys, delays, guards, results, fenced statements and a changing
 * capacity. No key, successor or capacity may leak, and each result must belong to its job (rules
 * B4, B6, B7, N7).
 *
 * JOBQUEUE_CHAOS_SECONDS (default 5) sets the duration, JOBQUEUE_CHAOS_WORKERS (default 4) the
 * number of workers and JOBQUEUE_TEST_SEED the random seed.
 *
 * Each worker has a ledger, a text file in which its handlers record the start and end of every
 * job. A fenced statement is a script that Redis executes only while the attempt still owns the
 * job. A tracked job keeps its result after it ends.
 */
#include "harness/stores.h"
#include "integration/clients.h"
#include "integration/pool.h"

#include <sys/wait.h>
#include <time.h>

#include "util/clock.h"

enum { MAX_WORKERS = 20, MAX_JOBS = 100000, MAX_AFFECTED = 20000 };
enum { KEYS = 12, MAX_TRACKED = 4000, TRACKED_SAMPLES = 300 };

/* The kind of fault injected into a worker. */
enum { UNDISTURBED, KILL_CHILD, KILL_MASTER, SUSPEND, FAULT_KINDS };

typedef struct {
    pool pool;
    int fault;
    double lease_seconds;
    pid_t suspended_pid; /* stopped until resume_ms; 0 if none */
    int64_t resume_ms;
} chaos_worker;

typedef struct {
    server *server;
    chaos_worker workers[MAX_WORKERS];
    int worker_count, pushed, fault_counts[FAULT_KINDS];
    unsigned seed;
    pid_t affected[MAX_AFFECTED]; /* children affected by an injected fault */
    int affected_count;
    bool is_redis;
    int unique_ids, tracked, full, guard_rejected, conflicts, replaced, successors;
} fixture;

static int env_int(const char *variable, int fallback)
{
    const char *text = getenv(variable);

    return text && text[0] ? atoi(text) : fallback;
}

static void start_worker(chaos_worker *worker)
{
    char options[160];

    snprintf(options, sizeof(options), "processes=2 lease=%g max_crashes=0 max_reserve_failures=0",
             worker->lease_seconds);
    pool_start(&worker->pool, options);
}

/* Leases last 1 to 3 s. Undisturbed workers get a long one that cannot expire under load. */
static void open_fixture(fixture *f, const char *dsn)
{
    server *const saved_server = f->server;

    memset(f, 0, sizeof(*f));
    f->server = saved_server;
    f->is_redis = strncmp(dsn, "redis", 5) == 0;
    f->seed = jobq_test_seed();
    f->worker_count = env_int("JOBQUEUE_CHAOS_WORKERS", 4);
    f->worker_count = f->worker_count > MAX_WORKERS ? MAX_WORKERS
                      : f->worker_count < 2         ? 2
                                                    : f->worker_count;
    print_message("%d workers\n", f->worker_count);
    for (int i = 0; i < f->worker_count; i++) {
        chaos_worker *worker = &f->workers[i];

        pool_open_at(&worker->pool, dsn, NULL);
        worker->fault = i % FAULT_KINDS;
        worker->lease_seconds = worker->fault == UNDISTURBED ? 20 : 1 + i % 3;
        start_worker(worker);
    }
}

static void close_fixture(fixture *f)
{
    for (int i = 0; i < f->worker_count; i++)
        pool_close(&f->workers[i].pool);
    if (f->server)
        server_remove(f->server);
}

static int random_below(fixture *f, int n)
{
    return (int)((unsigned)rand_r(&f->seed) % (unsigned)n);
}

/* ---- fault injection ------------------------------------------------------------------------- */

static void mark_affected(fixture *f, pid_t pid)
{
    if (f->affected_count < MAX_AFFECTED)
        f->affected[f->affected_count++] = pid;
}

/* Marks all of this worker's processes as affected, so their jobs are allowed to run again. */
static void mark_all_affected(fixture *f, chaos_worker *worker)
{
    pool_dispatcher(&worker->pool); /* updates pool.known */
    for (size_t i = 0; i < worker->pool.known_count; i++)
        mark_affected(f, worker->pool.known[i]);
}

static void kill_child_or_dispatcher(fixture *f, chaos_worker *worker)
{
    pid_t children[8];
    const size_t n = pool_children(&worker->pool, children, 8);
    const pid_t dispatcher = pool_dispatcher(&worker->pool);

    if (random_below(f, 3) == 0 && dispatcher) { /* must not cause duplicate runs */
        kill(dispatcher, SIGKILL);
    } else if (n) {
        const pid_t child = children[random_below(f, (int)n)];

        mark_affected(f, child);
        kill(child, SIGKILL);
    }
}

static void kill_master(fixture *f, chaos_worker *worker)
{
    mark_all_affected(f, worker);
    pool_signal(&worker->pool, SIGKILL);
    mark_all_affected(f, worker);
    pool_wait(&worker->pool);
    start_worker(worker);
}

static void suspend_process(fixture *f, chaos_worker *worker)
{
    if (worker->suspended_pid)
        return;
    mark_all_affected(f, worker);
    worker->suspended_pid = random_below(f, 2) ? pool_dispatcher(&worker->pool) : worker->pool.pid;
    if (!worker->suspended_pid)
        return;
    kill(worker->suspended_pid, SIGSTOP);
    worker->resume_ms =
        jobq__clock_mono_ms() + (int64_t)(worker->lease_seconds * 1000) + random_below(f, 1500);
}

static void resume_suspended(fixture *f, bool all)
{
    for (int i = 0; i < f->worker_count; i++) {
        chaos_worker *worker = &f->workers[i];

        if (!worker->suspended_pid || (!all && jobq__clock_mono_ms() < worker->resume_ms))
            continue;
        mark_all_affected(f, worker);
        kill(worker->suspended_pid, SIGCONT);
        worker->suspended_pid = 0;
    }
}

static void inject_fault(fixture *f)
{
    static void (*const injectors[FAULT_KINDS])(fixture *, chaos_worker *) = {
        NULL, kill_child_or_dispatcher, kill_master, suspend_process};
    chaos_worker *worker = &f->workers[random_below(f, f->worker_count)];

    if (!injectors[worker->fault])
        return;
    f->fault_counts[worker->fault]++;
    injectors[worker->fault](f, worker);
}

static void push_plain_jobs(fixture *f, int n)
{
    int rc;

    if (f->pushed + n > MAX_JOBS)
        return;
    /* On SQLite, a process that was suspended during a transaction keeps the database locked, and
     * the push fails with JOBQ_EBUSY. In that case, resume all suspended processes. */
    rc = pool_try_push_many(&f->workers[0].pool, "unresponsive", 15, "tries=0 backoff=0", n);
    resume_suspended(f, rc == JOBQ_EBUSY);
    if (rc != JOBQ_EBUSY)
        assert_in_range(rc, 0, n);
    f->full += rc >= 0 && rc < n; /* the capacity is sometimes small */
    f->pushed += rc > 0 ? rc : 0;
}

/* ---- unique, guarded and tracked jobs -------------------------------------------------------- */

static void set_guard(fixture *f, jobq_message *m)
{
    const char *guard = random_below(f, 2) ? "\"return 1\"" : "\"return 0\"";

    assert_ok(jobq_message_set_guard(m, JOBQ_FORMAT_JSON, guard, strlen(guard)));
}

/* Builds a job that has a unique key or is tracked, and writes its id to `id`. The test chooses the
 * id so that it can tell two results of a replacing push apart: a push that updated an existing job
 * reports that job's id, while a push that created a successor reports its own. */
static jobq_message *make_unique_or_tracked(fixture *f, char id[40])
{
    static const char *const delays[] = {"", " delay=0.3", " delay=1.5 max_wait=1"};
    static const char *const policies[] = {"keep", "keep unique_scope=until_started", "replace",
                                           "replace unique_scope=until_started"};
    char options[200];
    size_t n;

    if (random_below(f, 4) == 0) {
        snprintf(id, 40, "track-%d", f->tracked);
        snprintf(options, sizeof(options), "tries=0 backoff=0 track=1 id=%s", id);
    } else {
        snprintf(id, 40, "unique-%d", f->unique_ids++);
        n = (size_t)snprintf(options, sizeof(options), "tries=0 backoff=0 id=%s", id);
        n += (size_t)snprintf(options + n, sizeof(options) - n, " unique=k%d on_duplicate=%s",
                              random_below(f, KEYS), policies[random_below(f, 4)]);
        snprintf(options + n, sizeof(options) - n, "%s", delays[random_below(f, 3)]);
        if (!strstr(options, "replace") && strstr(options, " max_wait"))
            *strstr(options, " max_wait") = '\0';
    }
    return pool_message("set_result", random_below(f, 20), options);
}

/* rc is 0 if the job was stored, 1 if its unique key was in use, and 2 if it replaced a waiting job
 * or became a successor. */
static void count_push_result(fixture *f, int rc, const jobq_message *m, const char *id)
{
    const bool kept_own_id = strcmp(jobq_message_id(m), id) == 0;

    f->full += rc == JOBQ_EFULL;
    f->guard_rejected += rc == JOBQ_EGUARD;
    f->conflicts += rc == 1;
    f->replaced += rc == 2 && !kept_own_id;
    f->successors += rc == 2 && kept_own_id;
    f->pushed += rc == 0 || (rc == 2 && kept_own_id);
    f->tracked += rc == 0 && strncmp(id, "track", 5) == 0;
}

static void push_unique_or_tracked(fixture *f)
{
    char id[40];
    jobq_message *m;
    int rc;

    if (f->pushed >= MAX_JOBS || f->tracked >= MAX_TRACKED)
        return;
    m = make_unique_or_tracked(f, id);
    if (f->is_redis && random_below(f, 3) == 0)
        set_guard(f, m);
    rc = jobq_queue_push(f->workers[0].pool.queue, m);
    resume_suspended(f, rc == JOBQ_EBUSY);
    if (rc < 0 && rc != JOBQ_EBUSY && rc != JOBQ_EFULL && rc != JOBQ_EGUARD)
        fail_msg("%s: %s", jobq_error_name(rc), jobq_error_message(jobq_error_last()));
    count_push_result(f, rc, m, id);
    jobq_message_free(m);
}

/* Occasionally changes the queue's capacity. It is mostly unlimited (0) or large, so that enough
 * jobs are accepted. */
static void change_capacity(fixture *f)
{
    static const int64_t capacities[] = {0, 0, 100000, 5};
    int rc;

    if (random_below(f, 10))
        return;
    rc = jobq_queue_set_capacity(f->workers[0].pool.queue, "default", 7,
                                 capacities[random_below(f, 4)]);
    resume_suspended(f, rc == JOBQ_EBUSY);
    assert_true(rc == 0 || rc == JOBQ_EBUSY);
}

static void run_with_faults(fixture *f, int seconds)
{
    const int64_t end_ms = jobq__clock_mono_ms() + seconds * 1000;

    while (jobq__clock_mono_ms() < end_ms) {
        push_plain_jobs(f, 5 + random_below(f, 5 * f->worker_count));
        for (int i = 0; i < 3 + f->worker_count; i++)
            push_unique_or_tracked(f);
        change_capacity(f);
        inject_fault(f);
        resume_suspended(f, /* all */ false);
        usleep((useconds_t)(50000 + random_below(f, 150000)));
    }
    resume_suspended(f, /* all */ true);
}

/* ---- leak checks ----------------------------------------------------------------------------- */

/* Checks that all unique keys and the full capacity are available. */
static void check_keys_and_capacity_free(fixture *f)
{
    pool *p = &f->workers[0].pool;

    assert_ok(jobq_queue_set_capacity(p->queue, "default", 7, KEYS));
    for (int i = 0; i < KEYS; i++) {
        char options[80];
        jobq_message *m;
        int rc;

        snprintf(options, sizeof(options), "unique=k%d", i);
        m = pool_message("noop", 0, options);
        rc = jobq_queue_push(p->queue, m);
        if (rc != 0)
            fail_msg("unique key k%d is not free: push returned %d, the key owner is %s", i, rc,
                     jobq_message_id(m));
        f->pushed++;
        jobq_message_free(m);
    }
    assert_ok(jobq_queue_set_capacity(p->queue, "default", 7, 0));
}

/* A job's result must be its own id, regardless of where and how often it ran. */
static void check_results(fixture *f)
{
    const int step = f->tracked / TRACKED_SAMPLES + 1;

    for (int i = 0; i < f->tracked; i += step) {
        char id[40], expected[48];
        jobq_info *info;
        const char *result;
        size_t n = 0;
        int format;

        snprintf(id, sizeof(id), "track-%d", i);
        snprintf(expected, sizeof(expected), "\"%s\"", id);
        assert_ok(jobq_queue_find(f->workers[0].pool.queue, id, strlen(id), &info));
        assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DONE);
        result = jobq_info_result(info, &n, &format, NULL);
        if (!result || n != strlen(expected) || memcmp(result, expected, n) != 0)
            fail_msg("job %s has the wrong result: %.*s", id, (int)n, result ? result : "");
        jobq_info_free(info);
    }
}

/* Redis spreads a job over several keys. The script counts what is left over after the queue has
 * been drained:
 * - the keys `rescued`, `cancel`, `unique` and `successor`, which must no longer exist
 * - fields of the hashes `ids` and `detail` whose job is no longer in the hash `jobs`. A field of
 *   `ids` is a job id. A field of `detail` is one letter followed by a job id. */
static void check_no_orphaned_redis_keys(fixture *f)
{
    static const char script[] =
        "eval \"local q = '{jobqueue:default}:' "
        "local n = redis.call('EXISTS', '{jobqueue:default}:rescued', "
        "'{jobqueue:default}:cancel', '{jobqueue:default}:unique', '{jobqueue:default}:successor') "
        "for _, name in ipairs({'detail', 'ids'}) do "
        "for _, field in ipairs(redis.call('HKEYS', q .. name)) do "
        "local id = name == 'ids' and field or field:sub(2) "
        "n = n + 1 - redis.call('HEXISTS', q .. 'jobs', id) end end return n\" 0";

    if (f->is_redis)
        assert_string_equal(store_admin(f->server, STORE_REDIS, script), "0\n");
}

static void drain_and_check(fixture *f)
{
    pool *p = &f->workers[0].pool;

    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    check_keys_and_capacity_free(f);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    check_results(f);
    assert_true(is_consistent(p));
    check_no_orphaned_redis_keys(f);
    for (int i = 0; i < f->worker_count; i++)
        pool_signal(&f->workers[i].pool, SIGTERM);
    for (int i = 0; i < f->worker_count; i++)
        assert_int_equal(pool_wait(&f->workers[i].pool), 0);
}

/* ---- ledger checks --------------------------------------------------------------------------- */

typedef struct {
    char id[41];
    bool started, affected;
    int worker_index, pid;
} ledger_entry;

static int compare_ids(const void *a, const void *b)
{
    return strcmp(((const ledger_entry *)a)->id, ((const ledger_entry *)b)->id);
}

static bool was_affected(const fixture *f, int pid)
{
    for (int i = 0; i < f->affected_count; i++)
        if (f->affected[i] == pid)
            return true;
    return false;
}

/* All lines of all ledgers, sorted by job. */
static ledger_entry *read_ledgers(const fixture *f, int *n_out)
{
    ledger_entry *all = calloc(MAX_JOBS * 4, sizeof(*all));
    int n = 0;

    assert_non_null(all);
    for (int i = 0; i < f->worker_count; i++) {
        FILE *in = fopen(f->workers[i].pool.ledger, "r");
        char event_name[16], name[16];
        int pid;

        while (in && n < MAX_JOBS * 4 &&
               fscanf(in, "%15s %15s %40s %d", event_name, name, all[n].id, &pid) == 4) {
            all[n].started = strcmp(event_name, "begin") == 0;
            all[n].worker_index = i;
            all[n].pid = pid;
            all[n++].affected = was_affected(f, pid);
        }
        if (in)
            fclose(in);
    }
    qsort(all, (size_t)n, sizeof(*all), compare_ids);
    *n_out = n;
    return all;
}

/* Prints the ledger entries and worker log lines for a job that unexpectedly ran twice. */
static void print_duplicate_run(fixture *f, const ledger_entry *first, int n)
{
    for (int i = 0; i < n; i++) {
        const chaos_worker *worker = &f->workers[first[i].worker_index];
        char line[400];

        print_message("%s %s %d (lease %g s, fault kind %d)%s\n",
                      first[i].started ? "begin" : "end", first[i].id, first[i].pid,
                      worker->lease_seconds, worker->fault,
                      first[i].affected ? ", affected by a fault" : "");
        snprintf(line, sizeof(line), "grep -a -e error: -e '%s' '%s' | tail -20 >&2", first[i].id,
                 worker->pool.output);
        if (system(line) != 0)
            print_message("  the worker logged nothing about this job\n");
    }
}

static void check_ledgers(fixture *f)
{
    int n, jobs = 0, restarted = 0, lost = 0, duplicated = 0;
    ledger_entry *all = read_ledgers(f, &n);

    for (int i = 0, next; i < n; i = next) {
        int started = 0, ended = 0, undisturbed = 0;

        for (next = i; next < n && strcmp(all[next].id, all[i].id) == 0; next++) {
            started += all[next].started;
            ended += !all[next].started;
            undisturbed += all[next].started && !all[next].affected;
        }
        jobs++;
        restarted += started > 1;
        lost += ended == 0;
        if (undisturbed > 1 && ++duplicated < 5) {
            print_message("%s was started %d times, %d of them by undisturbed processes\n",
                          all[i].id, started, undisturbed);
            print_duplicate_run(f, &all[i], next - i);
        }
    }
    free(all);
    print_message("%d jobs, %d started again; faults: %d child or dispatcher kills, "
                  "%d master kills, %d suspensions\n",
                  f->pushed, restarted, f->fault_counts[KILL_CHILD], f->fault_counts[KILL_MASTER],
                  f->fault_counts[SUSPEND]);
    print_message("%d tracked, %d replaced, %d successors, %d conflicts, %d rejected as full, "
                  "%d rejected by a guard\n",
                  f->tracked, f->replaced, f->successors, f->conflicts, f->full, f->guard_rejected);
    assert_int_equal(jobs, f->pushed);
    assert_int_equal(lost, 0);
    assert_int_equal(duplicated, 0);
}

static void run_chaos(fixture *f, const char *dsn)
{
    open_fixture(f, dsn);
    run_with_faults(f, env_int("JOBQUEUE_CHAOS_SECONDS", 5));
    drain_and_check(f);
    check_ledgers(f);
}

/* ---- on each store --------------------------------------------------------------------------- */

static fixture chaos;

static int set_up(void **state)
{
    chaos.server = server_start(store_name(*(store_kind *)*state), /* shiftable_clock */ false);
    *state = &chaos;
    return 0;
}

static int tear_down(void **state)
{
    close_fixture(*state);
    return 0;
}

static void test_random_faults_lose_no_job(void **state)
{
    fixture *f = *state;

    run_chaos(f, server_dsn(f->server));
}

static void test_random_faults_lose_no_job_sqlite(void **state)
{
    static char dsn[200];

    (void)state;
    snprintf(dsn, sizeof(dsn), "sqlite:%s/chaos.db?synchronous=normal", jobq_test_tmpdir());
    run_chaos(&chaos, dsn);
}

static int tear_down_sqlite(void **state)
{
    (void)state;
    close_fixture(&chaos);
    return 0;
}

int main(void)
{
    static const store_test tests[] = {STORE_TEST(test_random_faults_lose_no_job)};
    const struct CMUnitTest sqlite_tests[] = {
        cmocka_unit_test_teardown(test_random_faults_lose_no_job_sqlite, tear_down_sqlite)};
    const int failed = stores_run_on_servers("integration/chaos", tests, 1, set_up, tear_down);

    return failed + cmocka_run_group_tests_name("integration/chaos", sqlite_tests, NULL, NULL);
}

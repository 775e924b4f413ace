/* SPDX-License-Identifier: MIT
 *
 * Chaos test. Several workers with different leases share one store. Children, dispatchers and
 * masters are killed at random, or suspended for longer than the lease. The ledgers must show that
 * every job completed and that no job was started twice by undisturbed processes.
 *
 * The workload includes unique keys, delays, guards, results, effects and a changing capacity. No
 * key, successor or capacity may leak, and each result must belong to its job (rules B4, B6, B7,
 * N7).
 *
 * JOBQUEUE_CHAOS_SECONDS (default 5) sets the duration, JOBQUEUE_CHAOS_WORKERS (default 4) the
 * number of workers and JOBQUEUE_TEST_SEED the random seed.
 */
#include "harness/stores.h"
#include "integration/clients.h"
#include "integration/pool.h"

#include <sys/wait.h>
#include <time.h>

#include "util/clock.h"

enum { MOST_WORKERS = 20, MOST_JOBS = 100000, MOST_HIT = 20000, SETTLE_SECONDS = 60 };
enum { KEYS = 12, MOST_TRACKED = 4000, TRACKED_SAMPLES = 300 };

/* The kind of fault injected into a worker. */
enum { UNDISTURBED, LOSES_CHILDREN, LOSES_MASTERS, SLEEPS, FAULT_KINDS };

typedef struct {
    pool pool;
    int fault;
    double lease;
    pid_t asleep; /* stopped until wake_ms */
    int64_t wake_ms;
} chaos_worker;

typedef struct {
    server *server;
    chaos_worker workers[MOST_WORKERS];
    int count, pushed, hits[FAULT_KINDS];
    unsigned seed;
    pid_t hit[MOST_HIT]; /* children affected by an injected fault */
    int hit_count;
    bool lua; /* guards are written in Lua instead of SQL */
    int rich, tracked, full, refused, held, replaced, successors;
} fixture;

static int env_int(const char *variable, int otherwise)
{
    const char *text = getenv(variable);

    return text && text[0] ? atoi(text) : otherwise;
}

static void start_worker(chaos_worker *c)
{
    char options[160];

    snprintf(options, sizeof(options), "processes=2 lease=%g max_crashes=0 max_reserve_failures=0",
             c->lease);
    pool_start(&c->pool, options);
}

/* Leases last 1 to 3 s. Undisturbed workers get a long one that cannot expire under load. */
static void open_fixture(fixture *f, const char *dsn)
{
    server *const kept = f->server;

    memset(f, 0, sizeof(*f));
    f->server = kept;
    f->lua = strncmp(dsn, "redis", 5) == 0;
    setenv("JOBQUEUE_TEST_SHORT_LEASE", "1", 1);
    f->seed = (unsigned)env_int("JOBQUEUE_TEST_SEED", (int)time(NULL));
    f->count = env_int("JOBQUEUE_CHAOS_WORKERS", 4);
    f->count = f->count > MOST_WORKERS ? MOST_WORKERS : f->count < 2 ? 2 : f->count;
    print_message("seed %u (JOBQUEUE_TEST_SEED), %d workers\n", f->seed, f->count);
    for (int i = 0; i < f->count; i++) {
        chaos_worker *c = &f->workers[i];

        pool_open_at(&c->pool, dsn, NULL);
        c->fault = i % FAULT_KINDS;
        c->lease = c->fault == UNDISTURBED ? 20 : 1 + i % 3;
        start_worker(c);
    }
}

static void close_fixture(fixture *f)
{
    for (int i = 0; i < f->count; i++)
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
    if (f->hit_count < MOST_HIT)
        f->hit[f->hit_count++] = pid;
}

/* Marks all of this worker's processes as affected, so their jobs are allowed to run again. */
static void mark_all_affected(fixture *f, chaos_worker *c)
{
    pool_dispatcher(&c->pool); /* updates pool.known */
    for (size_t i = 0; i < c->pool.known_count; i++)
        mark_affected(f, c->pool.known[i]);
}

static void kill_child_or_dispatcher(fixture *f, chaos_worker *c)
{
    pid_t children[8];
    const size_t n = pool_children(&c->pool, children, 8);
    const pid_t dispatcher = pool_dispatcher(&c->pool);

    if (random_below(f, 3) == 0 && dispatcher) { /* must not cause duplicate runs */
        kill(dispatcher, SIGKILL);
    } else if (n) {
        const pid_t child = children[random_below(f, (int)n)];

        mark_affected(f, child);
        kill(child, SIGKILL);
    }
}

static void kill_master(fixture *f, chaos_worker *c)
{
    mark_all_affected(f, c);
    pool_signal(&c->pool, SIGKILL);
    mark_all_affected(f, c);
    pool_wait(&c->pool, 20);
    start_worker(c);
}

static void put_to_sleep(fixture *f, chaos_worker *c)
{
    if (c->asleep)
        return;
    mark_all_affected(f, c);
    c->asleep = random_below(f, 2) ? pool_dispatcher(&c->pool) : c->pool.pid;
    if (!c->asleep)
        return;
    kill(c->asleep, SIGSTOP);
    c->wake_ms = jobq__clock_mono_ms() + (int64_t)(c->lease * 1000) + random_below(f, 1500);
}

static void wake_up(fixture *f, bool all)
{
    for (int i = 0; i < f->count; i++) {
        chaos_worker *c = &f->workers[i];

        if (!c->asleep || (!all && jobq__clock_mono_ms() < c->wake_ms))
            continue;
        mark_all_affected(f, c);
        kill(c->asleep, SIGCONT);
        c->asleep = 0;
    }
}

static void inject_fault(fixture *f)
{
    static void (*const injectors[FAULT_KINDS])(fixture *, chaos_worker *) = {
        NULL, kill_child_or_dispatcher, kill_master, put_to_sleep};
    chaos_worker *c = &f->workers[random_below(f, f->count)];

    if (!injectors[c->fault])
        return;
    f->hits[c->fault]++;
    injectors[c->fault](f, c);
}

static void push_some(fixture *f, int n)
{
    int rc;

    if (f->pushed + n > MOST_JOBS)
        return;
    /* A process that was suspended during a transaction holds SQLite's lock. */
    rc = pool_try_push_many(&f->workers[0].pool, "deaf", 15, "tries=0 backoff=0", n);
    wake_up(f, rc == JOBQ_EBUSY);
    if (rc != JOBQ_EBUSY)
        assert_in_range(rc, 0, n);
    f->full += rc >= 0 && rc < n; /* the capacity is small now and then */
    f->pushed += rc > 0 ? rc : 0;
}

/* ---- unique, guarded and tracked jobs -------------------------------------------------------- */

static void set_guard(fixture *f, jobq_message *m)
{
    const bool yes = random_below(f, 2) != 0;
    const char *text = f->lua ? yes ? "return 1" : "return 0" : yes ? "SELECT 1" : "SELECT 0";
    const jobq_statement guard = {{text, strlen(text)}, NULL, 0};

    assert_ok(jobq_message_set_guard(m, &guard));
}

/* Explicit ids reveal whether a push updated an existing job or created a successor. */
static jobq_message *make_rich(fixture *f, char id[40])
{
    static const char *const waits[] = {"", " delay=0.3", " delay=1.5 max_wait=1"};
    static const char *const keyed[] = {"keep", "keep unique_scope=until_started", "replace",
                                        "replace unique_scope=until_started"};
    char options[200];
    size_t n;

    if (random_below(f, 4) == 0) {
        snprintf(id, 40, "track-%d", f->tracked);
        snprintf(options, sizeof(options), "tries=0 backoff=0 track=1 id=%s", id);
    } else {
        snprintf(id, 40, "rich-%d", f->rich++);
        n = (size_t)snprintf(options, sizeof(options), "tries=0 backoff=0 id=%s", id);
        n += (size_t)snprintf(options + n, sizeof(options) - n, " unique=k%d on_duplicate=%s",
                              random_below(f, KEYS), keyed[random_below(f, 4)]);
        snprintf(options + n, sizeof(options) - n, "%s", waits[random_below(f, 3)]);
        if (!strstr(options, "replace") && strstr(options, " max_wait"))
            *strstr(options, " max_wait") = '\0';
    }
    return pool_message("shows", random_below(f, 20), options);
}

static void count_push_result(fixture *f, int rc, const jobq_message *m, const char *id)
{
    const bool own = strcmp(jobq_message_id(m), id) == 0;

    f->full += rc == JOBQ_EFULL;
    f->refused += rc == JOBQ_EGUARD;
    f->held += rc == 1;
    f->replaced += rc == 2 && !own;
    f->successors += rc == 2 && own;
    f->pushed += rc == 0 || (rc == 2 && own);
    f->tracked += rc == 0 && strncmp(id, "track", 5) == 0;
}

static void push_rich(fixture *f)
{
    char id[40];
    jobq_message *m;
    int rc;

    if (f->pushed >= MOST_JOBS || f->tracked >= MOST_TRACKED)
        return;
    m = make_rich(f, id);
    if (random_below(f, 3) == 0)
        set_guard(f, m);
    rc = jobq_queue_push(f->workers[0].pool.queue, m);
    wake_up(f, rc == JOBQ_EBUSY);
    if (rc < 0 && rc != JOBQ_EBUSY && rc != JOBQ_EFULL && rc != JOBQ_EGUARD)
        fail_msg("%s: %s", jobq_error_name(rc), jobq_error_message(jobq_error_last()));
    count_push_result(f, rc, m, id);
    jobq_message_free(m);
}

/* The capacity is usually large enough for plain jobs to be accepted as well. */
static void change_capacity(fixture *f)
{
    static const int64_t values[] = {0, 0, 100000, 5};
    int rc;

    if (random_below(f, 10))
        return;
    rc =
        jobq_queue_set_capacity(f->workers[0].pool.queue, "default", 7, values[random_below(f, 4)]);
    wake_up(f, rc == JOBQ_EBUSY);
    assert_true(rc == 0 || rc == JOBQ_EBUSY);
}

static void run_with_faults(fixture *f, int seconds)
{
    const int64_t end_ms = jobq__clock_mono_ms() + seconds * 1000;

    while (jobq__clock_mono_ms() < end_ms) {
        push_some(f, 5 + random_below(f, 5 * f->count));
        for (int i = 0; i < 3 + f->count; i++)
            push_rich(f);
        change_capacity(f);
        inject_fault(f);
        wake_up(f, false);
        usleep((useconds_t)(50000 + random_below(f, 150000)));
    }
    wake_up(f, true);
}

/* ---- leak checks ----------------------------------------------------------------------------- */

/* Checks that all unique keys and the full capacity are available. */
static void check_free(fixture *f)
{
    pool *p = &f->workers[0].pool;

    assert_ok(jobq_queue_set_capacity(p->queue, "default", 7, KEYS));
    for (int i = 0; i < KEYS; i++) {
        char options[80];
        jobq_message *m;
        int rc;

        snprintf(options, sizeof(options), "unique=k%d", i);
        m = pool_message("note", 0, options);
        rc = jobq_queue_push(p->queue, m);
        if (rc != 0)
            fail_msg("k%d: %d, %s has it", i, rc, jobq_message_id(m));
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
            fail_msg("%s has the result %.*s", id, (int)n, result ? result : "");
        jobq_info_free(info);
    }
}

/* Redis spreads a job over several keys, so check for orphaned entries. */
static void check_keys(fixture *f)
{
    static const char script[] =
        "eval \"local q = '{jobqueue:default}:' "
        "local n = redis.call('EXISTS', '{jobqueue:default}:rescued', "
        "'{jobqueue:default}:cancel', '{jobqueue:default}:unique', '{jobqueue:default}:successor') "
        "for _, name in ipairs({'detail', 'ids'}) do "
        "for _, field in ipairs(redis.call('HKEYS', q .. name)) do "
        "local id = name == 'ids' and field or field:sub(2) "
        "n = n + 1 - redis.call('HEXISTS', q .. 'jobs', id) end end return n\" 0";

    if (f->lua)
        assert_string_equal(store_admin(f->server, STORE_REDIS, script), "0\n");
}

static void drain_and_check(fixture *f)
{
    pool *p = &f->workers[0].pool;

    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0, SETTLE_SECONDS);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    check_free(f);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0, SETTLE_SECONDS);
    check_results(f);
    assert_int_equal(crowd_audit(p), 0);
    check_keys(f);
    for (int i = 0; i < f->count; i++)
        pool_signal(&f->workers[i].pool, SIGTERM);
    for (int i = 0; i < f->count; i++)
        assert_int_equal(pool_wait(&f->workers[i].pool, 30), 0);
}

/* ---- ledger checks --------------------------------------------------------------------------- */

typedef struct {
    char id[41];
    bool begun, hit;
    int chaos_worker, pid;
} event;

static int by_id(const void *a, const void *b)
{
    return strcmp(((const event *)a)->id, ((const event *)b)->id);
}

static bool was_hit(const fixture *f, int pid)
{
    for (int i = 0; i < f->hit_count; i++)
        if (f->hit[i] == pid)
            return true;
    return false;
}

/* All lines of all ledgers, sorted by job. */
static event *read_ledgers(const fixture *f, int *n_out)
{
    event *all = calloc(MOST_JOBS * 4, sizeof(*all));
    int n = 0;

    assert_non_null(all);
    for (int i = 0; i < f->count; i++) {
        FILE *in = fopen(f->workers[i].pool.ledger, "r");
        char what[16], name[16];
        int pid;

        while (in && n < MOST_JOBS * 4 &&
               fscanf(in, "%15s %15s %40s %d", what, name, all[n].id, &pid) == 4) {
            all[n].begun = strcmp(what, "begin") == 0;
            all[n].chaos_worker = i;
            all[n].pid = pid;
            all[n++].hit = was_hit(f, pid);
        }
        if (in)
            fclose(in);
    }
    qsort(all, (size_t)n, sizeof(*all), by_id);
    *n_out = n;
    return all;
}

/* Prints the ledger entries and worker log lines for a job that unexpectedly ran twice. */
static void show_doubled(fixture *f, const event *first, int n)
{
    for (int i = 0; i < n; i++) {
        const chaos_worker *c = &f->workers[first[i].chaos_worker];
        char line[400];

        print_message("%s %s %d (lease %g s, fate %d)%s\n", first[i].begun ? "begin" : "end",
                      first[i].id, first[i].pid, c->lease, c->fault, first[i].hit ? ", hit" : "");
        snprintf(line, sizeof(line), "grep -a -e error: -e '%s' '%s' | tail -20 >&2", first[i].id,
                 c->pool.output);
        if (system(line) != 0)
            print_message("  it said nothing of that\n");
    }
}

static void count_by_id(fixture *f)
{
    int n, jobs = 0, again = 0, lost = 0, doubled = 0;
    event *all = read_ledgers(f, &n);

    for (int i = 0, next; i < n; i = next) {
        int begun = 0, ended = 0, undisturbed = 0;

        for (next = i; next < n && strcmp(all[next].id, all[i].id) == 0; next++) {
            begun += all[next].begun;
            ended += !all[next].begun;
            undisturbed += all[next].begun && !all[next].hit;
        }
        jobs++;
        again += begun > 1;
        lost += ended == 0;
        if (undisturbed > 1 && ++doubled < 5) {
            print_message("%s was begun %d times, %d of them by workers in peace\n", all[i].id,
                          begun, undisturbed);
            show_doubled(f, &all[i], next - i);
        }
    }
    free(all);
    print_message("%d jobs, %d begun again; hit: %d children or dispatchers, %d masters, %d "
                  "sleepers\n",
                  f->pushed, again, f->hits[LOSES_CHILDREN], f->hits[LOSES_MASTERS],
                  f->hits[SLEEPS]);
    print_message("%d tracked, %d replaced, %d followers, %d held, %d full, %d refused\n",
                  f->tracked, f->replaced, f->successors, f->held, f->full, f->refused);
    assert_int_equal(jobs, f->pushed);
    assert_int_equal(lost, 0);
    assert_int_equal(doubled, 0);
}

static void run_chaos(fixture *f, const char *dsn)
{
    open_fixture(f, dsn);
    run_with_faults(f, env_int("JOBQUEUE_CHAOS_SECONDS", 5));
    drain_and_check(f);
    count_by_id(f);
}

/* ---- on each store --------------------------------------------------------------------------- */

static fixture here;

static int set_up(void **state)
{
    here.server = server_start(store_name(*(store_kind *)*state), false);
    *state = &here;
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
    run_chaos(&here, dsn);
}

static int tear_down_file(void **state)
{
    (void)state;
    close_fixture(&here);
    return 0;
}

int main(void)
{
    static const store_test tests[] = {STORE_TEST(test_random_faults_lose_no_job)};
    const struct CMUnitTest on_file[] = {
        cmocka_unit_test_teardown(test_random_faults_lose_no_job_sqlite, tear_down_file)};
    const int failed = stores_run("integration/chaos", tests, 1, set_up, tear_down);

    return failed + cmocka_run_group_tests_name("integration/chaos", on_file, NULL, NULL);
}

/* SPDX-License-Identifier: MIT
 *
 * Queue guarantees under concurrent clients and random kills, on every store (rules B4 to B6, N1,
 * N5).
 *
 * Handlers and clients record what they do in the ledger, a text file that the tests then check.
 * The kills hit the worker's children, which run the handlers, and its dispatcher, which talks to
 * the store. To forget a dead job is to delete it.
 *
 * client_push() returns 0 (stored), 1 (duplicate), 2 (replaced a waiting job) or an error.
 */
#include "harness/actions.h"
#include "harness/stores.h"
#include "integration/clients.h"

#include <fcntl.h>
#include <sys/file.h>
#include <time.h>

#include "util/clock.h"

/* PostgreSQL and MariaDB count without locking, so concurrent pushes can exceed the capacity
 * (rule B4). */
static bool capacity_is_exact(void)
{
    return store_under_test() == STORE_SQLITE || store_under_test() == STORE_REDIS;
}

/* ---- handlers -------------------------------------------------------------------------------- */

static const pool *current_pool; /* in the worker's processes */

/* Detects concurrent runs for one key with a file lock, which is released if the process dies. */
static int take_lock(const jobq_job *job)
{
    char path[300];
    int fd;

    snprintf(path, sizeof(path), "%s.key%d", current_pool->ledger, pool_argument(job));
    fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || flock(fd, LOCK_EX | LOCK_NB) != 0)
        pool_ledger_record("overlap", jobq_job_name(job, NULL), jobq_job_id(job));
    return fd;
}

/* "random_outcome" jobs derive their outcome from their id and delivery count. Others succeed. */
static int choose_outcome(jobq_job *job)
{
    const char *name = jobq_job_name(job, NULL), *id = jobq_job_id(job);
    const int choice = (int)(id[strlen(id) - 1] + jobq_job_get(job, JOBQ_JOB_DELIVERIES)) % 6;

    if (strcmp(name, "random_outcome") != 0)
        return JOBQ_OUTCOME_DONE;
    if (choice == 0)
        return JOBQ_OUTCOME_FAILED;
    if (choice == 1)
        return JOBQ_OUTCOME_RELEASED;
    if (choice == 2)
        return JOBQ_OUTCOME_FAILED_BY_HANDLER;
    if (choice == 3)
        raise(SIGKILL);
    return JOBQ_OUTCOME_DONE;
}

#define CHAIN_OPTIONS "unique=chain unique_scope=until_started backoff=0"
static const char *chain_options; /* CHAIN_OPTIONS and the number of tries */

/* Pushes the next job of a chain with the same unique key. With unique_scope=until_started, the
 * running job must not hold that key during any attempt (rule B6). */
static int push_successor(const jobq_job *job)
{
    const int remaining = pool_argument(job);
    char id[JOBQ_ID_SIZE];
    pool copy = *current_pool;
    int rc;

    if (remaining > 0) {
        rc = client_push(&copy, "push_successor", remaining - 1, chain_options, id);
        if (rc < 0 || (rc == 1 && strcmp(id, jobq_job_id(job)) == 0))
            pool_ledger_record("key-not-released", "push_successor", jobq_job_id(job));
        pool_ledger_record(rc == 0 ? "stored" : "conflict", "push_successor", id);
    }
    return jobq_job_get(job, JOBQ_JOB_FAILURES) == 0 && remaining % 3 == 0 ? JOBQ_OUTCOME_FAILED
                                                                           : JOBQ_OUTCOME_DONE;
}

static int handle(jobq_job *job, void *user_data)
{
    const bool pushes_successor = strcmp(jobq_job_name(job, NULL), "push_successor") == 0;
    const int fd = pushes_successor ? -1 : take_lock(job); /* these jobs may overlap */
    char value[16];
    int outcome;

    (void)user_data;
    snprintf(value, sizeof(value), "%d", pool_argument(job));
    pool_ledger_record("run", value, jobq_job_id(job));
    /* The fence, a number that increases with each delivery, varies the run time. */
    usleep(2000 + 1000 * (useconds_t)(jobq_job_get(job, JOBQ_JOB_FENCE) % 5));
    outcome = pushes_successor ? push_successor(job) : choose_outcome(job);
    if (fd >= 0)
        close(fd);
    pool_ledger_record(jobq_outcome_name((jobq_outcome)outcome), value, jobq_job_id(job));
    return outcome;
}

static int run_handlers(jobq_worker *worker)
{
    static const char *const names[] = {"random_outcome", "succeed", "debounced", "push_successor"};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (jobq_worker_handle(worker, names[i], strlen(names[i]), /* version */ 1, NULL) < 0)
            return -1;
    return jobq_worker_run(worker, NULL, 0, handle, NULL);
}

static void start_worker(pool *p, const char *options)
{
    current_pool = p;
    p->loop = run_handlers;
    pool_start(p, options);
}

/* ---- capacity (rule B4) ---------------------------------------------------------------------- */

enum { CAPACITY = 30, PUSHERS = 4 };

static void push_until_stopped(pool *p, int client_index)
{
    (void)client_index;
    while (!clients_should_stop(p)) {
        const int rc = client_push(p, "succeed", 0, "backoff=0 tries=0", NULL);

        if (rc == 0)
            pool_ledger_write(p, "accepted");
        else if (rc == JOBQ_EFULL)
            pool_ledger_write(p, "full");
        else
            abort_on_error(rc);
    }
}

static int64_t count_all(pool *p)
{
    int64_t values[JOBQ_STATS];

    assert_ok(jobq_queue_stats(p->queue, "default", 7, values));
    return values[JOBQ_STAT_BACKLOG] + values[JOBQ_STAT_DEAD];
}

/* Producers fill the queue to its capacity, then keep pushing while a worker consumes jobs. Rule
 * B4. */
static void test_capacity_limits_concurrent_pushes(void **state)
{
    const int64_t max_jobs = CAPACITY + (capacity_is_exact() ? 0 : PUSHERS);
    pool *p = *state;
    int64_t peak = 0;
    client_group clients;

    assert_ok(jobq_queue_set_capacity(p->queue, "default", 7, CAPACITY));
    clients_start(&clients, p, PUSHERS, push_until_stopped);
    wait_until(pool_ledger_count(p, "full") >= 20);
    assert_in_range(count_all(p), CAPACITY, max_jobs);
    wait_until(pool_ledger_count(p, "accepted") == count_all(p)); /* the ledger lags behind */
    start_worker(p, "processes=2 max_crashes=0"); /* the kills may hit one job repeatedly */
    for (int i = 0; pool_ledger_count(p, "done") < 10 * CAPACITY; i++) {
        const int64_t current = count_all(p);

        peak = current > peak ? current : peak;
        assert_true(i < 20000);
    }
    kill_random_children(p, 600, 100, /* dispatcher */ true);
    clients_stop(p);
    clients_wait(&clients);
    wait_until(count_all(p) == 0);
    pool_stop(p);
    assert_true(peak <= max_jobs);
    /* Every accepted job ran, and no rejected job did. */
    assert_int_equal(count_ledger_job_ids(p, "done"), pool_ledger_count(p, "accepted"));
    assert_int_equal(client_push(p, "succeed", 0, NULL, NULL), 0);
}

/* ---- unique keys (rule B6) ------------------------------------------------------------------- */

enum { KEYS = 5, CHAOS_MS = 2500 }; /* the unique keys are k0 to k4 */

static void push_unique(pool *p, int client_index)
{
    unsigned seed = jobq_test_seed() + 100u + (unsigned)client_index;
    char options[96];

    while (!clients_should_stop(p)) {
        const int key = (int)(rand_r(&seed) % KEYS);

        snprintf(options, sizeof(options), "unique=k%d backoff=0 tries=3 delay=%s", key,
                 rand_r(&seed) % 3 ? "0" : "0.03");
        abort_on_error(client_push(p, "random_outcome", key, options, NULL));
        usleep(rand_r(&seed) % 4000);
    }
}

static void cancel_one(pool *p, jobq_state state)
{
    jobq_list *list;
    const char *id;

    assert_ok(jobq_queue_jobs(p->queue, "default", 7, state, 1, NULL, &list));
    if (jobq_list_count(list) > 0) {
        id = jobq_info_text(jobq_list_get(list, 0), JOBQ_INFO_ID, NULL);
        jobq_test_cancel(p->queue, id, /* hard */ false);
    }
    jobq_list_free(list);
}

/* Only the jobs whose unique key is in use may be skipped. */
static void retry_all(pool *p)
{
    const jobq_filter filter = {.size = sizeof(filter), .reason = "any"};
    jobq_action retry = {.kind = JOBQ_ACTION_RETRY};
    const int rc = jobq_queue_apply(p->queue, &filter, &retry);

    assert_int_equal(rc, strstr(retry.skip_reason, "unique key") ? JOBQ_EINCOMPLETE : 0);
}

/* Cancels, clears, forgets and retries jobs at random. */
static void run_admin_operations(pool *p, int client_index)
{
    unsigned seed = jobq_test_seed() + 200u + (unsigned)client_index;

    while (!clients_should_stop(p)) {
        switch (rand_r(&seed) % 6) {
        case 0:
            cancel_one(p, JOBQ_READY);
            break;
        case 1:
            cancel_one(p, JOBQ_RESERVED);
            break;
        case 2:
            assert_ok(jobq_queue_clear(p->queue, "default", 7, NULL, NULL));
            break;
        case 3:
            assert_ok(jobq_queue_apply(p->queue, NULL,
                                       &(jobq_action){.kind = JOBQ_ACTION_DELETE, .all = true}));
            break;
        default:
            retry_all(p);
        }
        usleep(5000 + rand_r(&seed) % 10000);
    }
}

/* Rule N5: every job is always in exactly one state, and no two jobs share a unique key. With
 * undelivered_only, keys are compared only among jobs that were never reserved. */
static void check_invariants(pool *p, bool undelivered_only)
{
    while (!clients_should_stop(p)) {
        if (count_unique_key_violations(p, undelivered_only) > 0)
            pool_ledger_write(p, "duplicate key");
        if (!is_consistent(p))
            pool_ledger_write(p, "audit problem");
        pool_ledger_write(p, "audited");
        usleep(20000);
    }
}

static void run_chaos_process(pool *p, int client_index)
{
    if (client_index < 2)
        push_unique(p, client_index);
    else if (client_index == 2)
        run_admin_operations(p, client_index);
    else
        check_invariants(p, /* undelivered_only */ false);
}

/* Checks that no unique key has leaked. */
static void check_keys_are_free(pool *p, const char *const *keys)
{
    for (int i = 0; keys[i]; i++)
        assert_int_equal(client_push(p, "succeed", 90 + i, keys[i], NULL), 0);
}

/* Keys stay unique under continuous pushes, kills, failures and administrative operations. Rule
 * B6. */
static void test_unique_under_kills(void **state)
{
    static const char *const keys[] = {"unique=k0", "unique=k1", "unique=k2",
                                       "unique=k3", "unique=k4", NULL};
    pool *p = *state;
    client_group clients;

    start_worker(p, "processes=3 max_crashes=4");
    clients_start(&clients, p, 4, run_chaos_process);
    kill_random_children(p, CHAOS_MS, 150, /* dispatcher */ true);
    clients_stop(p);
    clients_wait(&clients);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    check_keys_are_free(p, keys);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    print_message("%d runs of %d jobs, %d audits\n", pool_ledger_count(p, "run"),
                  count_ledger_job_ids(p, "run"), pool_ledger_count(p, "audited"));
    assert_int_equal(pool_ledger_count(p, "overlap"), 0);
    assert_int_equal(pool_ledger_count(p, "duplicate key"), 0);
    assert_int_equal(pool_ledger_count(p, "audit problem"), 0);
    assert_true(count_ledger_job_ids(p, "run") > KEYS);
    assert_true(is_consistent(p));
}

/* ---- debounce (rule B6) ---------------------------------------------------------------------- */

/* Each push replaces the waiting job and restarts its delay, but the job is postponed by at most
 * max_wait seconds after the first push. */
#define DEBOUNCED "unique=d on_duplicate=replace max_wait=0.2 backoff=0 tries=0 delay=0.01"

static void replace_until_stopped(pool *p, int client_index)
{
    for (int i = 1; !clients_should_stop(p); i++) {
        abort_on_error(client_push(p, "debounced", client_index * 100000 + i, DEBOUNCED, NULL));
        pool_ledger_write(p, "pushed");
        usleep(1000);
    }
}

/* The last payload pushed runs last. At most one job waits and one runs. Rule B6. */
static void test_debounce_runs_last_payload(void **state)
{
    const int64_t end_ms = jobq_test_deadline();
    pool *p = *state;
    int64_t max_jobs = 0;
    client_group clients;

    start_worker(p, "processes=2 max_crashes=0");
    clients_start(&clients, p, 3, replace_until_stopped);
    /* max_wait prevents the job from being postponed forever. */
    while (count_ledger_job_ids(p, "done") < 4 && jobq__clock_mono_ms() < end_ms) {
        const int64_t current = pool_stat(p, JOBQ_STAT_BACKLOG);

        max_jobs = current > max_jobs ? current : max_jobs;
        kill_random_children(p, 1, 60, /* dispatcher */ false);
    }
    clients_stop(p);
    clients_wait(&clients);
    assert_true(client_push(p, "debounced", 999999, DEBOUNCED, NULL) >= 0);
    wait_until(pool_ledger_count(p, "done 999999 ") == 1);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    print_message("%d pushes, %d jobs\n", pool_ledger_count(p, "pushed"),
                  count_ledger_job_ids(p, "done"));
    assert_true(max_jobs <= 2);
    assert_true(count_ledger_job_ids(p, "done") < pool_ledger_count(p, "pushed"));
    assert_true(count_ledger_job_ids(p, "done") >= 4);
    check_keys_are_free(p, (const char *const[]){"unique=d", NULL});
}

/* ---- idempotent pushes (rule B5) ------------------------------------------------------------- */

enum { IDEMPOTENT_JOBS = 200 };

/* All clients make the same pushes concurrently. */
static void push_idempotent(pool *p, int client_index)
{
    char options[160], line[64];

    (void)client_index;
    for (int i = 0; i < IDEMPOTENT_JOBS; i++) {
        snprintf(options, sizeof(options), "id=r%d idempotent=1 track=%d backoff=0 tries=0", i,
                 i % 4 == 1);
        snprintf(line, sizeof(line), "accepted %d r%d -", i, i);
        if (abort_on_error(client_push(p, "debounced", i, options, NULL)) != 1)
            pool_ledger_write(p, line);
        usleep(3000);
    }
}

/* A repeated push takes effect once, even after its job has finished. A push with track=1 gets a
 * result (rule N7). Rule B5. */
static void test_repeated_push_applies_once_under_kills(void **state)
{
    pool *p = *state;
    char text[32];
    jobq_info *info;
    client_group clients;

    start_worker(p, "processes=2 max_crashes=0");
    clients_start(&clients, p, PUSHERS, push_idempotent);
    kill_random_children(p, 1000, 100, /* dispatcher */ true);
    clients_wait(&clients);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    push_idempotent(p, 0);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG), 0);
    assert_int_equal(pool_ledger_count(p, "accepted"), IDEMPOTENT_JOBS);
    assert_int_equal(count_ledger_job_ids(p, "accepted"), IDEMPOTENT_JOBS);
    for (int i = 0; i < IDEMPOTENT_JOBS; i++) {
        snprintf(text, sizeof(text), "done %d ", i);
        assert_int_equal(count_ledger_job_ids(p, text), 1);
    }
    for (int i = 1; i < IDEMPOTENT_JOBS; i += 4) {
        snprintf(text, sizeof(text), "r%d", i);
        assert_ok(jobq_queue_wait(p->queue, text, strlen(text), 0, &info));
        assert_ok(jobq_info_check(info)); /* the whole job was retained, not only its id */
        jobq_info_free(info);
    }
    assert_true(is_consistent(p));
}

/* ---- until_started (rule B6) ----------------------------------------------------------------- */

enum { CHAIN_LENGTH = 60 };

static void check_undelivered_invariants(pool *p, int client_index)
{
    (void)client_index;
    check_invariants(p, /* undelivered_only */ true);
}

/* The key is durably released before the handler starts. A retry does not take the key from its new
 * owner. Rule B6. */
static void test_key_is_released_before_start(void **state)
{
    pool *p = *state;
    client_group clients;

    /* Tries are unlimited, because the chain would end if a job were killed on each of them. */
    chain_options = CHAIN_OPTIONS " tries=0";
    start_worker(p, "processes=2 max_crashes=0");
    clients_start(&clients, p, 1, check_undelivered_invariants);
    assert_int_equal(client_push(p, "push_successor", CHAIN_LENGTH, chain_options, NULL), 0);
    pool_push_many(p, "succeed", 1, "backoff=0 tries=0", 20);
    for (int i = 0;
         pool_ledger_count(p, "done 0 ") == 0 && pool_ledger_count(p, "key-not-released") == 0;
         i++) {
        const int stored = pool_ledger_count(p, "stored");

        assert_true(i < 600);
        kill_random_children(p, 100, 50, /* dispatcher */ false);
        if (i % 4 == 3)
            pool_kill(pool_dispatcher(p));
        /* Wait for progress. Under load, no job might otherwise start between two kills. */
        wait_until(pool_ledger_count(p, "stored") > stored || pool_ledger_count(p, "done 0 ") > 0 ||
                   pool_ledger_count(p, "key-not-released") > 0);
    }
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    clients_stop(p);
    clients_wait(&clients);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "key-not-released"), 0);
    assert_int_equal(pool_ledger_count(p, "duplicate key"), 0);
    assert_int_equal(pool_ledger_count(p, "audit problem"), 0);
    assert_true(pool_ledger_count(p, "stored") >= CHAIN_LENGTH);
    check_keys_are_free(p, (const char *const[]){"unique=chain", NULL});
}

/* Runs the jobs 4 to 0 of a chain. The first attempts of jobs 3 and 0 fail. */
static void run_short_chain(pool *p, const char *options)
{
    chain_options = options;
    assert_int_equal(client_push(p, "push_successor", 4, options, NULL), 0);
    start_worker(p, "processes=2 stop_when_empty=1");
    assert_int_equal(pool_wait(p), 0);
    assert_int_equal(pool_ledger_count(p, "key-not-released"), 0);
    check_keys_are_free(p, (const char *const[]){"unique=chain", NULL});
}

/* One exchange both releases the key and records the start of the final attempt. Rule B6. */
static void test_key_is_released_before_the_only_attempt(void **state)
{
    pool *p = *state;

    run_short_chain(p, CHAIN_OPTIONS " tries=1");
    assert_int_equal(pool_ledger_count(p, "stored"), 4);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 2);
}

/* Rule B6. */
static void test_final_retry_does_not_hold_the_key(void **state)
{
    pool *p = *state;

    run_short_chain(p, CHAIN_OPTIONS " tries=2");
    assert_int_equal(pool_ledger_count(p, "done 3 "), 1);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
}

/* ---- metrics (rule N1) ----------------------------------------------------------------------- */

static void sum_metrics(pool *p, jobq_metrics *sum)
{
    jobq_metrics *list;
    size_t count;

    assert_ok(jobq_queue_metrics(p->queue, "default", 7, 10, &list, &count));
    memset(sum, 0, sizeof(*sum));
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(list[i].at_ms % 60000, 0);
        for (int k = 0; k < JOBQ_METRICS; k++)
            sum->counts[k] += list[i].counts[k];
        for (int k = 0; k < JOBQ_RUN_BUCKETS; k++) {
            sum->runs[k] += list[i].runs[k];
            sum->waits[k] += list[i].waits[k];
        }
    }
    jobq_metrics_free(list);
}

static int64_t sum_buckets(const int64_t *buckets)
{
    int64_t n = 0;

    for (int k = 0; k < JOBQ_RUN_BUCKETS; k++)
        n += buckets[k];
    return n;
}

enum { RANDOM_JOBS = 60, SUCCEEDING_JOBS = 200, LATE_JOBS = 20 };

static void push_mixed_jobs(pool *p, int client_index)
{
    (void)client_index;
    for (int i = 0; i < RANDOM_JOBS / 2; i++)
        abort_on_error(
            client_push(p, "random_outcome", 1000 * client_index + i, "backoff=0 tries=4", NULL));
    pool_push_many(p, "succeed", 1, NULL, SUCCEEDING_JOBS / 2);
}

/* Metrics match the ledger. They are flushed periodically and at shutdown. Rule N1. */
static void test_metrics_match_ledger(void **state)
{
    pool *p = *state;
    jobq_metrics sum;
    int crashed;
    client_group clients;

    start_worker(p, "processes=3");
    clients_start(&clients, p, 2, push_mixed_jobs);
    clients_wait(&clients);
    wait_until((sum_metrics(p, &sum), sum.counts[JOBQ_METRIC_DONE] > 0));
    pool_push_many(p, "succeed", 1, NULL, LATE_JOBS); /* flushed at shutdown */
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    sum_metrics(p, &sum);
    crashed = pool_ledger_count(p, "run") - pool_ledger_count(p, "done") -
              pool_ledger_count(p, "failed") - pool_ledger_count(p, "released");
    assert_int_equal(sum.counts[JOBQ_METRIC_PUSHED], RANDOM_JOBS + SUCCEEDING_JOBS + LATE_JOBS);
    assert_int_equal(sum.counts[JOBQ_METRIC_DONE], pool_ledger_count(p, "done"));
    assert_int_equal(sum.counts[JOBQ_METRIC_FAILED], pool_ledger_count(p, "failed"));
    assert_int_equal(sum.counts[JOBQ_METRIC_RELEASED], pool_ledger_count(p, "released"));
    assert_int_equal(sum.counts[JOBQ_METRIC_CRASHED], crashed);
    assert_int_equal(sum.counts[JOBQ_METRIC_TIMED_OUT], 0);
    assert_int_equal(sum_buckets(sum.runs), pool_ledger_count(p, "run"));
    assert_int_equal(sum_buckets(sum.waits), pool_ledger_count(p, "run"));
    assert_true(sum.counts[JOBQ_METRIC_RETRIED] > 0);
    assert_true(crashed > 0);
    assert_int_equal(sum.counts[JOBQ_METRIC_FAILED] + crashed,
                     sum.counts[JOBQ_METRIC_RETRIED] + pool_stat(p, JOBQ_STAT_DEAD));
}

/* Copies the id of the running job that the only worker reports, or "" if there is none. */
static bool read_running_job(pool *p, char id[JOBQ_ID_SIZE])
{
    const jobq_running_job *job;
    jobq_workers *workers;

    assert_ok(jobq_queue_workers(p->queue, &workers));
    job = jobq_workers_count(workers) && jobq_workers_get(workers, 0)->job_count
              ? jobq_workers_get(workers, 0)->jobs
              : NULL;
    snprintf(id, JOBQ_ID_SIZE, "%s", job ? job->id : "");
    if (job) {
        const int64_t age_ms = (int64_t)time(NULL) * 1000 - job->started_at_ms;

        assert_string_equal(job->name, "wait_for_gate");
        assert_string_equal(job->queue, "default");
        assert_true(age_ms > -5000 && age_ms < 120000);
        assert_int_equal(jobq_workers_get(workers, 0)->job_count, 1);
        assert_true(jobq_workers_get(workers, 0)->memory_bytes > 100000);
        for (size_t k = 0; jobq_workers_get(workers, 0)->handlers[k]; k++)
            assert_null(strchr(jobq_workers_get(workers, 0)->handlers[k], '\t'));
    }
    jobq_workers_free(workers);
    return id[0] != '\0';
}

/* The job waits for more than 256 ms, which is where bucket 8 ends. */
static void check_worker_status(pool *p, const char *options)
{
    const char *id = pool_push(p, "wait_for_gate", 0, NULL);
    char reported[JOBQ_ID_SIZE];
    jobq_metrics sum;

    usleep(400000);
    pool_start(p, options);
    wait_until(read_running_job(p, reported));
    assert_string_equal(reported, id);
    pool_open_gate(p);
    wait_until(!read_running_job(p, reported));
    pool_stop(p);
    sum_metrics(p, &sum);
    assert_int_equal(sum_buckets(sum.waits), 1);
    for (int k = 0; k <= 8; k++)
        assert_int_equal(sum.waits[k], 0);
}

/* Rule N1. */
static void test_pool_reports_running_job_and_wait(void **state)
{
    check_worker_status(*state, "processes=2 lease=6");
}

/* Rule N1. */
static void test_inline_worker_reports_running_job_and_wait(void **state)
{
    check_worker_status(*state, "processes=0");
}

/* ---- retention (rule F4) --------------------------------------------------------------------- */

static void check_retention(jobq_queue *queue, const char *id, const char *reason, int64_t seconds)
{
    jobq_info *info;

    assert_ok(jobq_queue_find(queue, id, strlen(id), &info));
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_REASON, NULL), reason);
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_KEPT_UNTIL_MS) -
                         jobq_info_number(info, JOBQ_INFO_DIED_AT_MS),
                     seconds * 1000);
    jobq_info_free(info);
}

/* The retention deadline is set when a job is buried, for every failure reason. Rule F4. */
static void test_retention_set_on_burial(void **state)
{
    static const struct {
        const char *name, *options, *reason;
        int arg;
    } cases[] = {
        {"fail", "tries=1", "attempts_exhausted", 0},
        {"crash", "tries=1", "crashed", SIGKILL},
        {"call_fail", NULL, "failed_by_handler", 0},
        {"not_retryable", NULL, "not_retryable", 0},
        {"posix_sleep", "timeout=0.1 tries=1", "timed_out", 60},
        {"noop", "expires=0.001 delay=0.05", "expired", 0},
        {"release", "backoff=0", "released_too_often", 9},
    };
    enum { CASES = sizeof(cases) / sizeof(cases[0]), RETENTION_SECONDS = 50 };
    pool *p = *state;
    char ids[CASES][JOBQ_ID_SIZE];

    for (int i = 0; i < CASES; i++)
        assert_int_equal(client_push(p, cases[i].name, cases[i].arg, cases[i].options, ids[i]), 0);
    pool_start(p, "processes=2 keep_dead=50 max_releases=2");
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == CASES);
    pool_stop(p);
    for (int i = 0; i < CASES; i++)
        check_retention(p->queue, ids[i], cases[i].reason, RETENTION_SECONDS);
}

/* A connection's keep_dead applies to jobs that it cancels or reserves, and is the default for
 * its workers. Rule F4. */
static void test_retention_of_the_connection_applies(void **state)
{
    pool *p = *state, other;
    char cancelled[JOBQ_ID_SIZE], reserved[JOBQ_ID_SIZE], failed[JOBQ_ID_SIZE],
        overridden[JOBQ_ID_SIZE];
    jobq_job *job;

    pool_open_at(&other, dsn_with_options(p->dsn, "keep_dead=50"), NULL);
    client_push(p, "noop", 0, "delay=1000", cancelled);
    assert_in_range(jobq_test_cancel(other.queue, cancelled, /* hard */ false), JOBQ_JOB_CHANGED,
                    JOBQ_JOB_REQUESTED);
    check_retention(p->queue, cancelled, "cancelled", 50);
    client_push(p, "noop", 0, NULL, reserved);
    assert_int_equal(assert_ok(jobq_queue_reserve(other.queue, NULL, 0, 30000, &job)), 1);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    check_retention(p->queue, reserved, "failed_by_handler", 50);
    client_push(p, "fail", 0, "tries=1", failed);
    assert_int_equal(pool_run(&other, "processes=1 stop_when_empty=1"), 0);
    check_retention(p->queue, failed, "attempts_exhausted", 50);
    client_push(p, "fail", 0, "tries=1", overridden);
    assert_int_equal(pool_run(&other, "processes=1 keep_dead=70 stop_when_empty=1"), 0);
    check_retention(p->queue, overridden, "attempts_exhausted", 70);
    pool_close(&other);
}

/* Workers delete dead jobs after the retention period, which frees capacity. Rule F4. */
static void test_expired_dead_jobs_are_deleted(void **state)
{
    pool *p = *state;

    assert_ok(jobq_queue_set_capacity(p->queue, "default", 7, 3));
    for (int i = 0; i < 3; i++)
        assert_int_equal(client_push(p, "fail", 0, "tries=1", NULL), 0);
    if (capacity_is_exact())
        assert_code(client_push(p, "fail", 0, NULL, NULL), JOBQ_EFULL);
    pool_start(p, "processes=1 keep_dead=1.5 lease=1");
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == 0);
    wait_until(client_push(p, "noop", 0, NULL, NULL) == 0);
    wait_until(pool_ledger_count(p, "end noop") == 1);
    pool_stop(p);
}

/* Dead jobs are also deleted by a worker whose only queue is paused. Rule F4. */
static void test_dead_jobs_are_deleted_while_paused(void **state)
{
    pool *p = *state;

    for (int i = 0; i < 3; i++)
        assert_int_equal(client_push(p, "fail", 0, "tries=1", NULL), 0);
    assert_int_equal(pool_run(p, "processes=1 keep_dead=1.5 stop_when_empty=1"), 0);
    assert_ok(jobq_queue_pause(p->queue, "default", 7, /* ttl_ms */ 0));
    pool_start(p, "processes=1 lease=120");
    wait_until(pool_stat(p, JOBQ_STAT_DEAD) == 0);
    pool_stop(p);
}

/* Retries a dead job at its retention deadline plus after_ms. Returns whether that succeeded. */
static bool retry_near_deadline(pool *p, const char *id, int64_t after_ms)
{
    char line[160];
    jobq_info *info;
    int64_t deadline_ms, requested_ms;
    int runs, rc = jobq_queue_wait(p->queue, id, strlen(id), 30000, &info);

    if (rc == JOBQ_ENOTFOUND) /* already deleted */
        return false;
    assert_int_equal(rc, JOBQ_EDEAD);
    deadline_ms = jobq_info_number(info, JOBQ_INFO_KEPT_UNTIL_MS);
    jobq_info_free(info);
    snprintf(line, sizeof(line), "begin call_fail %s", id);
    runs = pool_ledger_count(p, line);
    while ((requested_ms = jobq__clock_wall_ms()) < deadline_ms + after_ms)
        usleep(500);
    if (abort_on_error(jobq_test_retry_dead(p->queue, id)) == 0) {
        assert_true(jobq__clock_wall_ms() >= deadline_ms);
        return false;
    }
    assert_true(requested_ms <= deadline_ms);
    wait_until(pool_ledger_count(p, line) > runs);
    return true;
}

static void retry_until_stopped(pool *p, int client_index)
{
    static const int64_t after_ms[] = {-300, -10, -3, -1, 2};
    char id[JOBQ_ID_SIZE];

    for (int i = client_index; !clients_should_stop(p); i++) {
        abort_on_error(client_push(p, "call_fail", 0, "backoff=0 tries=0", id));
        pool_ledger_write(p, retry_near_deadline(p, id, after_ms[i % 5]) ? "retried" : "too late");
    }
}

/* Retries race with deletion. An accepted retry runs, and the deadline is enforced exactly. Rule
 * F4. */
static void test_retry_races_with_deletion(void **state)
{
    pool *p = *state;
    client_group clients;

    pool_start(p, "processes=2 keep_dead=0.3 max_crashes=0 sleep=0.05");
    clients_start(&clients, p, 6, retry_until_stopped);
    kill_random_children(p, 1500, 150, /* dispatcher */ true);
    wait_until(pool_ledger_count(p, "retried") >= 5 && pool_ledger_count(p, "too late") >= 5);
    clients_stop(p);
    clients_wait(&clients);
    wait_until(count_all(p) == 0);
    pool_stop(p);
    assert_true(is_consistent(p));
}

int main(void)
{
    static const store_test tests[] = {
        STORE_TEST(test_capacity_limits_concurrent_pushes),
        STORE_TEST(test_unique_under_kills),
        STORE_TEST(test_debounce_runs_last_payload),
        STORE_TEST(test_key_is_released_before_start),
        STORE_TEST(test_key_is_released_before_the_only_attempt),
        STORE_TEST(test_final_retry_does_not_hold_the_key),
        STORE_TEST(test_metrics_match_ledger),
        STORE_TEST(test_pool_reports_running_job_and_wait),
        STORE_TEST(test_inline_worker_reports_running_job_and_wait),
        STORE_TEST(test_retention_set_on_burial),
        STORE_TEST(test_expired_dead_jobs_are_deleted),
        STORE_TEST(test_dead_jobs_are_deleted_while_paused),
        STORE_TEST(test_retention_of_the_connection_applies),
        STORE_TEST(test_repeated_push_applies_once_under_kills),
        STORE_TEST(test_retry_races_with_deletion),
    };

    return stores_run_on_all("integration/concurrent_clients", tests,
                             sizeof(tests) / sizeof(tests[0]), pool_set_up, pool_tear_down);
}

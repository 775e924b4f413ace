/* SPDX-License-Identifier: MIT
 *
 * Progress, results and waiting (rule N7), fenced statements and transactional completion under
 * kills and lost leases (rule O1), and idempotent pushes (rule B5), on every store.
 *
 * A fenced statement is a script that Redis executes only while the attempt still owns the
 * job. The handlers record what they do in the ledger, a text file. Some wait until the test opens
 * the gate, a flag in that file.
 */
#include <jobqueue/steps.h>
#include <jobqueue/sys/worker.h>

#include "harness/proxy.h"
#include "harness/stores.h"
#include "integration/app_db.h"
#include "integration/clients.h"

#include "util/clock.h"

static const pool *current_pool; /* in the worker's processes */

/* ---- handlers -------------------------------------------------------------------------------- */

/* Returns a JSON string of n bytes. The caller frees it. */
static char *make_result(int n)
{
    char *text = malloc((size_t)n);

    memset(text, 'r', (size_t)n);
    text[0] = text[n - 1] = '"';
    return text;
}

/* Reports progress until the gate opens, then sets a result of arg bytes. */
static int do_report_progress(jobq_job *job, int arg)
{
    char *result;
    int rc;

    for (int i = 1; i == 1 || !pool_gate_is_open(current_pool); i++) {
        if (jobq_job_progress(job, i < 100 ? i : 100, "in progress", 11) < 0)
            return JOBQ_OUTCOME_FAILED;
        usleep(10000);
    }
    result = make_result(arg);
    rc = jobq_job_set_result(job, JOBQ_FORMAT_JSON, result, (size_t)arg);
    free(result);
    return rc < 0 ? JOBQ_OUTCOME_FAILED : JOBQ_OUTCOME_DONE;
}

static int do_result_error(jobq_job *job, int arg)
{
    (void)arg;
    jobq_job_set_result_error(job, "cannot encode a closure", 23);
    return JOBQ_OUTCOME_DONE;
}

static jobq_param text_param(const char *text)
{
    return (jobq_param){.type = JOBQ_PARAM_TEXT, .bytes = {text, strlen(text)}};
}

/* Each run has its own table, because runs may share a PostgreSQL database. */
static pid_t test_pid;

/* Returns the SQL with the table's name in between, in a static buffer. */
static const char *with_table(const char *before, const char *after)
{
    static char sql[128];

    snprintf(sql, sizeof(sql), "%s job_writes_%d%s", before, (int)test_pid, after);
    return sql;
}

static const char *insert_statement(void)
{
    switch (store_under_test()) {
    case STORE_REDIS:
        return "return redis.call('RPUSH', KEYS[1] .. 'job_writes', ARGV[1])";
    case STORE_POSTGRES:
        return with_table("INSERT INTO", "(job) VALUES($1::text)");
    default:
        return with_table("INSERT INTO", "(job) VALUES(?)");
    }
}

static int insert_fenced(jobq_job *job)
{
    const jobq_param param = text_param(jobq_job_id(job));
    const jobq_statement s = {.text = {insert_statement(), strlen(insert_statement())},
                              .params = &param,
                              .param_count = 1};

    return jobq_job_execute_fenced(job, &s, NULL);
}

/* Waits for the gate to open, then executes a fenced statement. */
static int do_fenced_insert(jobq_job *job, int arg)
{
    int rc;

    (void)arg;
    while (!pool_gate_is_open(current_pool))
        usleep(10000);
    rc = insert_fenced(job);
    pool_ledger_record(rc == 0             ? "inserted"
                       : rc == JOBQ_ELEASE ? "rejected"
                                           : jobq_error_message(jobq_error_last()),
                       "fenced_insert", jobq_job_id(job));
    return rc == 0 ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
}

static int store_step(jobq_job *job)
{
    jobq_step step;
    int rc = jobq_job_step_begin(job, "step", NULL, &step);

    rc = rc < 0 ? rc : jobq_job_step_done(job, &step, (jobq_step_value){"1", 1, JOBQ_FORMAT_JSON});
    if (rc == 0)
        pool_ledger_record("stored", "step", jobq_job_id(job));
    return rc;
}

/* What do_complete_in_tx() does with its transaction. */
enum {
    COMMITS,
    DIES_BEFORE_COMMIT,
    DIES_AFTER_COMMIT,
    ROLLS_BACK,
    FAILS_AFTER_COMMIT,
    SCENARIOS,
    CONTINUES_AFTER_COMMIT = 100
};

/* Inserts a row and completes the job in the application's transaction. */
static int do_complete_in_tx(jobq_job *job, int arg)
{
    const jobq_param param = text_param(jobq_job_id(job));
    const jobq_statement insert = {.text = {insert_statement(), strlen(insert_statement())},
                                   .params = &param,
                                   .param_count = 1};
    const int scenario = arg == CONTINUES_AFTER_COMMIT ? arg : arg % SCENARIOS;
    const jobq_statement *done;
    app_db *db = app_db_open(current_pool->dsn);
    char number[16];
    bool ok;

    snprintf(number, sizeof(number), "%d", arg);
    pool_ledger_record("transaction", number, jobq_job_id(job));
    app_db_execute(db, store_under_test() == STORE_SQLITE ? "BEGIN IMMEDIATE" : "BEGIN");
    ok = app_db_try_execute(db, &insert);
    ok = ok && jobq_job_done_statement(job, JOBQ_PLACEHOLDER_NATIVE, &done) == 0;
    if (!ok)
        pool_ledger_record("no", "statement", jobq_error_message(jobq_error_last()));
    ok = ok && app_db_try_execute(db, done);
    if (scenario == DIES_BEFORE_COMMIT && jobq_job_get(job, JOBQ_JOB_CRASHES) == 0)
        raise(SIGKILL);
    app_db_execute(db, ok && scenario != ROLLS_BACK ? "COMMIT" : "ROLLBACK");
    if (scenario == DIES_AFTER_COMMIT)
        raise(SIGKILL);
    app_db_close(db);
    for (int i = 0; scenario == CONTINUES_AFTER_COMMIT && i < 30; i++) {
        usleep(50000);
        if (jobq_job_is_lost(job))
            pool_ledger_record("lost", "complete_in_tx", jobq_job_id(job));
    }
    if (ok)
        pool_ledger_record(scenario == ROLLS_BACK ? "rolled-back" : "committed", "complete_in_tx",
                           jobq_job_id(job));
    return ok && scenario != FAILS_AFTER_COMMIT ? JOBQ_OUTCOME_DONE : JOBQ_OUTCOME_FAILED;
}

static int do_fail_permanently(jobq_job *job, int arg)
{
    (void)arg;
    jobq_job_progress(job, 50, "in progress", 11);
    jobq_job_set_error(job, "PermanentError", 14, "do not retry", 12, NULL, 0, NULL, 0);
    return JOBQ_OUTCOME_NOT_RETRYABLE;
}

static int do_succeed(jobq_job *job, int arg)
{
    (void)job;
    (void)arg;
    return JOBQ_OUTCOME_DONE;
}

static const struct {
    const char *name;
    int (*run)(jobq_job *job, int arg);
} handlers[] = {
    {"report_progress", do_report_progress},   {"result_error", do_result_error},
    {"fenced_insert", do_fenced_insert},       {"complete_in_tx", do_complete_in_tx},
    {"fail_permanently", do_fail_permanently}, {"succeed", do_succeed},
};
enum { HANDLERS = sizeof(handlers) / sizeof(handlers[0]) };

static int handle(jobq_job *job, void *user_data)
{
    const char *name = jobq_job_name(job, NULL);
    int outcome = JOBQ_OUTCOME_FAILED;

    (void)user_data;
    pool_ledger_record("begin", name, jobq_job_id(job));
    for (size_t i = 0; i < HANDLERS; i++)
        if (strcmp(handlers[i].name, name) == 0)
            outcome = handlers[i].run(job, pool_argument(job));
    pool_ledger_record(jobq_outcome_name((jobq_outcome)outcome), name, jobq_job_id(job));
    return outcome;
}

static void record_idle(void *user_data)
{
    (void)user_data;
    pool_ledger_record("idle", "child", "-");
}

static int run_handlers(jobq_worker *worker)
{
    const jobq_worker_hooks hooks = {.size = sizeof(hooks), .idle_enter = record_idle};

    for (size_t i = 0; i < HANDLERS; i++)
        if (jobq_worker_handle(worker, handlers[i].name, strlen(handlers[i].name), /* version */ 1,
                               NULL) < 0)
            return -1;
    if (jobq_worker_set_hooks(worker, &hooks) < 0)
        return -1;
    return jobq_worker_run(worker, NULL, 0, handle, NULL);
}

static void start_worker(pool *p, const char *options)
{
    current_pool = p;
    p->loop = run_handlers;
    pool_start(p, options);
}

/* ---- results and waiting (rule N7) ----------------------------------------------------------- */

/* Result sizes from tiny to larger than the ring buffer between a child and the dispatcher. */
static const int sizes[] = {12, 70000, 300000, 1000000};
enum { SIZES = sizeof(sizes) / sizeof(sizes[0]) };

static void wait_for_results(pool *p, int client_index)
{
    for (int i = 0; i < SIZES; i++) {
        const char *result_error = NULL, *body;
        char id[32], *expected = make_result(sizes[(i + client_index) % SIZES]);
        jobq_info *info;
        int format;
        size_t n;

        snprintf(id, sizeof(id), "tracked-%d", (i + client_index) % SIZES);
        assert_ok(jobq_queue_wait(p->queue, id, strlen(id), 60000, &info));
        body = jobq_info_result(info, &n, &format, &result_error);
        assert_non_null(body);
        assert_int_equal(n, sizes[(i + client_index) % SIZES]);
        assert_int_equal(format, JOBQ_FORMAT_JSON);
        assert_memory_equal(body, expected, n);
        free(expected);
        jobq_info_free(info);
    }
}

static double progress_of(pool *p, const char *id)
{
    double percent = -1;
    const char *message = NULL;
    jobq_info *info;

    assert_ok(jobq_queue_find(p->queue, id, strlen(id), &info));
    if (jobq_info_progress(info, &percent, &message))
        assert_string_equal(message, "in progress");
    jobq_info_free(info);
    return percent;
}

/* Several clients wait for each result, before and after the job finishes. Progress is visible and
 * advances while the job runs. Rule N7. */
static void test_waiting_clients_receive_results(void **state)
{
    pool *p = *state;
    char options[64];
    double first;
    client_group clients;

    for (int i = 0; i < SIZES; i++) {
        snprintf(options, sizeof(options), "id=tracked-%d track=true", i);
        assert_int_equal(client_push(p, "report_progress", sizes[i], options, NULL), 0);
    }
    clients_start(&clients, p, 3, wait_for_results);
    start_worker(p, "processes=2");
    wait_until((first = progress_of(p, "tracked-0")) > 0);
    wait_until(progress_of(p, "tracked-0") > first ||
               pool_ledger_count(p, "done report_progress") > 0);
    pool_open_gate(p);
    clients_wait(&clients);
    pool_stop(p);
    for (int i = 0; i < SIZES; i++) {
        snprintf(options, sizeof(options), "tracked-%d", i);
        pool_assert_job(p, options, "done failures=0 crashes=0 ");
        assert_true(progress_of(p, options) > 0); /* a result keeps the last progress */
    }
}

/* Checks what jobq_queue_wait() returns for jobs without a result. Rule N7. */
static void test_wait_without_result(void **state)
{
    pool *p = *state;
    const char *result_error = NULL;
    jobq_info *info;
    char id[JOBQ_ID_SIZE];

    assert_int_equal(client_push(p, "fail_permanently", 0, "id=dead track=true", NULL), 0);
    assert_int_equal(client_push(p, "result_error", 0, "id=unencodable track=true", NULL), 0);
    assert_int_equal(client_push(p, "succeed", 0, NULL, id), 0);
    assert_int_equal(client_push(p, "succeed", 0, "id=delayed delay=60", NULL), 0);
    start_worker(p, "processes=1");
    assert_code(jobq_queue_wait(p->queue, "dead", 4, 30000, &info), JOBQ_EDEAD);
    jobq_info_free(info);
    assert_true(progress_of(p, "dead") == 50); /* kept although the job failed right afterwards */
    assert_ok(jobq_queue_wait(p->queue, "unencodable", 11, 30000, &info));
    assert_null(jobq_info_result(info, NULL, NULL, &result_error));
    assert_string_equal(result_error, "cannot encode a closure");
    jobq_info_free(info);
    assert_code(jobq_queue_wait(p->queue, id, strlen(id), 30000, &info), JOBQ_ENOTFOUND);
    assert_code(jobq_queue_wait(p->queue, "delayed", 7, 100, &info), JOBQ_EPENDING);
    pool_stop(p);
}

/* Rule D6: a submitted result survives the death of both the child and the dispatcher. Rule N7. */
static void test_result_survives_child_crash(void **state)
{
    pool *p = *state;
    int idle_count;
    pid_t child, dispatcher;
    const char *body;
    jobq_info *info;
    size_t n;

    start_worker(p, "processes=1");
    assert_int_equal(client_push(p, "report_progress", 500000, "id=orphan track=true", NULL), 0);
    wait_until(progress_of(p, "orphan") > 0);
    child = pool_ledger_pid(p, "begin report_progress");
    dispatcher = pool_dispatcher(p);
    assert_int_equal(kill(dispatcher, SIGSTOP), 0);
    idle_count = pool_ledger_count(p, "idle");
    pool_open_gate(p);
    wait_until(pool_ledger_count(p, "idle") > idle_count); /* the child has submitted its result */
    assert_int_equal(kill(child, SIGKILL), 0);
    assert_int_equal(kill(dispatcher, SIGKILL), 0);
    assert_ok(jobq_queue_wait(p->queue, "orphan", 6, 30000, &info));
    body = jobq_info_result(info, &n, NULL, NULL);
    assert_non_null(body);
    assert_int_equal(n, 500000);
    jobq_info_free(info);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "begin report_progress"), 1);
}

/* ---- fenced statements (rule O1) ------------------------------------------------------------- */

static int64_t query_job_writes(const pool *p, const char *select)
{
    app_db *db = app_db_open(p->dsn);
    const int64_t n = app_db_query_int(db, with_table(select, ""));

    app_db_close(db);
    return n;
}

/* Counts the rows that the handlers inserted. On Redis, a temporary job executes the script. */
static int64_t count_rows(pool *p)
{
    static const char lua[] = "return redis.call('LLEN', KEYS[1] .. 'job_writes')";
    const jobq_statement s = {.text = {lua, strlen(lua)}};
    const char *queues[] = {"default"};
    jobq_param value;
    jobq_job *job;

    if (store_under_test() != STORE_REDIS)
        return query_job_writes(p, "SELECT count(*) FROM");
    assert_int_equal(client_push(p, "count", 0, NULL, NULL), 0);
    assert_int_equal(assert_ok(jobq_queue_reserve(p->queue, queues, 1, 30000, &job)), 1);
    assert_ok(jobq_job_execute_fenced(job, &s, &value));
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    return value.integer;
}

static void create_job_writes_table(const pool *p)
{
    app_db *db;

    test_pid = getpid();
    if (store_under_test() == STORE_REDIS)
        return;
    db = app_db_open(p->dsn);
    if (store_under_test() == STORE_POSTGRES)
        app_db_execute(db, with_table("DROP TABLE IF EXISTS", ""));
    app_db_execute(db, with_table("CREATE TABLE", "(job varchar(128))"));
    app_db_close(db);
}

static void signal_all(pool *p, const pid_t *children, size_t n, pid_t dispatcher,
                       int signal_number)
{
    kill(p->pid, signal_number);
    kill(dispatcher, signal_number);
    for (size_t i = 0; i < n; i++)
        kill(children[i], signal_number);
}

/* A worker that was suspended past its lease can neither execute a statement nor complete the job.
 * Only the new owner's statement takes effect. Rule O1. */
static void test_lost_lease_rejects_fenced_statement(void **state)
{
    pool *p = *state, other;
    pid_t children[8], dispatcher;
    size_t n;

    create_job_writes_table(p);
    pool_open_at(&other, p->dsn, NULL);
    assert_int_equal(client_push(p, "fenced_insert", 0, "backoff=0", NULL), 0);
    start_worker(p, "processes=1 lease=1");
    wait_until(pool_ledger_count(p, "begin fenced_insert") == 1);
    dispatcher = pool_dispatcher(p);
    n = pool_children(p, children, 8);
    signal_all(p, children, n, dispatcher, SIGSTOP);
    pool_open_gate(&other);
    start_worker(&other, "processes=1");
    wait_until(pool_ledger_count(&other, "inserted") == 1);
    wait_until(pool_stat(&other, JOBQ_STAT_BACKLOG) == 0);
    pool_open_gate(p);
    signal_all(p, children, n, dispatcher, SIGCONT);
    wait_until(pool_ledger_count(p, "rejected") + pool_ledger_count(p, "inserted") == 1);
    pool_stop(&other);
    pool_close(&other);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "rejected"), 1);
    assert_int_equal(count_rows(p), 1);
}

enum { TX_JOBS = 60 };

static int64_t count_done(pool *p)
{
    jobq_metrics *list;
    size_t count;
    int64_t n = 0;

    assert_ok(jobq_queue_metrics(p->queue, "default", 7, 10, &list, &count));
    for (size_t i = 0; i < count; i++)
        n += list[i].counts[JOBQ_METRIC_DONE];
    jobq_metrics_free(list);
    return n;
}

/* Kills the child that runs job `number`, shortly after its transaction begins. Kills at a fixed
 * rate would, on a busy machine, hit children that are still starting. The master then delays each
 * fork by up to five seconds, and the jobs never finish. */
static void kill_during_transaction(pool *p, int number)
{
    pid_t children[8], pid;
    char prefix[32];

    snprintf(prefix, sizeof(prefix), "transaction %d ", number);
    wait_until((pid = pool_ledger_pid(p, prefix)) != 0);
    usleep((useconds_t)(number % 7) * 300);
    for (size_t i = pool_children(p, children, 8); i > 0; i--)
        if (children[i - 1] == pid)
            pool_kill(pid);
}

/* The application's write and the job's completion are atomic under kills. Each committed job has
 * one row, each rolled-back job has none, and all jobs complete once. Rule O1. */
static void test_completion_is_atomic_under_kills(void **state)
{
    pool *p = *state;
    const int rolled_back = TX_JOBS / SCENARIOS;

    create_job_writes_table(p);
    start_worker(p, "processes=3 max_crashes=0");
    for (int i = 0; i < TX_JOBS; i++) {
        assert_int_equal(client_push(p, "complete_in_tx", i, "backoff=0 tries=0", NULL), 0);
        if (i % 2 == 1)
            kill_during_transaction(p, i);
    }
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "no statement"), 0);
    assert_int_equal(count_done(p), TX_JOBS);
    assert_int_equal(count_rows(p), TX_JOBS - rolled_back);
    assert_int_equal(query_job_writes(p, "SELECT count(DISTINCT job) FROM"), TX_JOBS - rolled_back);
    assert_int_equal(pool_stat(p, JOBQ_STAT_DEAD), 0);
    assert_false(pool_output_contains(p, "Lease lost"));
}

/* Rule G8: results and fenced statements also work in a worker without children. */
static void test_inline_results_and_fenced_statements(void **state)
{
    pool *p = *state;
    const bool sql = store_under_test() != STORE_REDIS;
    jobq_info *info;
    size_t n = 0;

    create_job_writes_table(p);
    pool_open_gate(p);
    assert_int_equal(client_push(p, "report_progress", 300000, "id=inline track=true", NULL), 0);
    if (!sql)
        assert_int_equal(client_push(p, "fenced_insert", 0, NULL, NULL), 0);
    for (int i = 0; sql && i < SCENARIOS; i++)
        if (i != DIES_BEFORE_COMMIT && i != DIES_AFTER_COMMIT)
            assert_int_equal(client_push(p, "complete_in_tx", i, "tries=1", NULL), 0);
    start_worker(p, "processes=0 stop_when_empty=1");
    assert_int_equal(pool_wait(p), 0);
    assert_ok(jobq_queue_wait(p->queue, "inline", 6, 0, &info));
    assert_non_null(jobq_info_result(info, &n, NULL, NULL));
    assert_int_equal(n, 300000);
    assert_true(jobq_info_progress(info, NULL, NULL));
    jobq_info_free(info);
    assert_int_equal(pool_stat(p, JOBQ_STAT_BACKLOG) + pool_stat(p, JOBQ_STAT_DEAD), 0);
    assert_int_equal(count_done(p), sql ? 4 : 2);
    assert_int_equal(count_rows(p), sql ? 2 : 1);
}

/* A handler that continues after committing its completion is not reported as losing its lease.
 * Rule O1. */
static void test_work_after_commit_keeps_lease(void **state)
{
    pool *p = *state;

    create_job_writes_table(p);
    assert_int_equal(client_push(p, "complete_in_tx", CONTINUES_AFTER_COMMIT, NULL, NULL), 0);
    start_worker(p, "processes=1 lease=0.6");
    wait_until(pool_ledger_count(p, "done complete_in_tx") == 1);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "lost"), 0);
    assert_int_equal(count_done(p), 1);
    assert_false(pool_output_contains(p, "Lease lost"));
    assert_false(pool_output_contains(p, "Outcome unknown"));
}

/* ---- concurrent jobs in one child ------------------------------------------------------------ */

enum { CONCURRENT_JOBS = 6, RESULT_SIZE = 150000 };

static void store_progress_step_and_result(jobq_job *job, int job_index)
{
    char *result = make_result(RESULT_SIZE + job_index);

    if (jobq_job_progress(job, job_index, NULL, 0) < 0 || store_step(job) != 0 ||
        jobq_job_set_result(job, JOBQ_FORMAT_JSON, result, (size_t)(RESULT_SIZE + job_index)) < 0)
        pool_ledger_record("error", jobq_error_message(jobq_error_last()), jobq_job_id(job));
    free(result);
}

/* Starts all jobs before completing any. */
static int loop_concurrent(jobq_worker *worker)
{
    jobq_conf *conf = jobq_conf_new(JOBQ_SCOPE_HANDLER, JOBQ_STYLE_SNAKE);
    jobq_job *running[CONCURRENT_JOBS], *job;
    int code = 0, rc, n = 0;
    jobq_event *event;

    jobq_conf_set_bool(conf, "async_handler", true);
    rc = jobq_worker_handle(worker, "concurrent", 10, /* version */ 1, conf);
    jobq_conf_free(conf);
    /* In the master, jobq_worker_start() returns 0 after the worker has exited. */
    if (rc < 0 || (rc = jobq_worker_start(worker, NULL, 0, NULL, &code)) <= 0)
        return rc < 0 ? rc : code;
    while ((rc = jobq_worker_poll(worker, &job, &event)) > 0) {
        if (rc != JOBQ_STEP_JOB) {
            usleep(2000);
            continue;
        }
        store_progress_step_and_result(job, pool_argument(job));
        running[n++] = job;
        for (int i = 0; n == CONCURRENT_JOBS && i < CONCURRENT_JOBS; i++)
            jobq_job_settle(running[i], JOBQ_OUTCOME_DONE, /* delay_ms */ -1);
        n = n == CONCURRENT_JOBS ? 0 : n;
    }
    return jobq_worker_finish(worker);
}

/* Concurrent jobs keep separate progress and results despite sharing a connection and a buffer.
 * Rule N7. */
static void test_concurrent_jobs_keep_separate_results(void **state)
{
    pool *p = *state;
    char id[32];

    for (int i = 0; i < CONCURRENT_JOBS; i++) {
        snprintf(id, sizeof(id), "id=concurrent-%d track=true", i);
        assert_int_equal(client_push(p, "concurrent", i, id, NULL), 0);
    }
    current_pool = p;
    p->loop = loop_concurrent;
    pool_start(p, "processes=1 async_support=full async_concurrency=6");
    for (int i = 0; i < CONCURRENT_JOBS; i++) {
        double percent = -1;
        jobq_info *info;
        size_t n = 0;

        snprintf(id, sizeof(id), "concurrent-%d", i);
        assert_ok(jobq_queue_wait(p->queue, id, strlen(id), 30000, &info));
        assert_non_null(jobq_info_result(info, &n, NULL, NULL));
        assert_int_equal(n, RESULT_SIZE + i);
        assert_true(jobq_info_progress(info, &percent, NULL) && percent == i);
        jobq_info_free(info);
    }
    pool_stop(p);
    assert_int_equal(pool_ledger_count(p, "error"), 0);
    assert_int_equal(pool_ledger_count(p, "stored step"), CONCURRENT_JOBS);
}

/* ---- idempotent pushes (rule B5) ------------------------------------------------------------- */

enum { PUSHES = 60, CUTS = 12 };

/* Repeats each push until it succeeds, and then once more. */
static void push_until_confirmed(pool *p, int client_index)
{
    char options[64], expected[32], id[JOBQ_ID_SIZE];

    for (int i = client_index; i < PUSHES; i += 2) {
        snprintf(expected, sizeof(expected), "push-%d", i);
        snprintf(options, sizeof(options), "id=%s idempotent=true", expected);
        for (int tries = 0; client_push(p, "succeed", i, options, id) < 0; tries++)
            assert_true(tries < 500);
        assert_string_equal(id, expected);
        if (client_push(p, "succeed", i, options, id) == 0)
            pool_ledger_write(p, "stored twice");
        usleep(5000);
    }
}

/* Connections are cut at random during pushes. Repeating a push never runs a job twice, even if the
 * job has already finished. Rule B5. */
static void test_repeated_push_runs_once(void **state)
{
    const bool is_sqlite = store_under_test() == STORE_SQLITE;
    pool *p = *state, proxied;
    const int port = is_sqlite ? 0 : atoi(strrchr(p->dsn, ':') + 1);
    proxy *relay = is_sqlite ? NULL : proxy_start(port, NULL);
    unsigned seed = jobq_test_seed();
    client_group clients;

    pool_open_at(&proxied, relay ? proxy_dsn(relay, p->dsn, port) : p->dsn, NULL);
    start_worker(p, "processes=2");
    clients_start(&clients, &proxied, 2, push_until_confirmed);
    for (int i = 0; relay && i < CUTS; i++) {
        proxy_cut(relay, i % 3 ? TO_CLIENT : TO_SERVER, (int64_t)(rand_r(&seed) % 900));
        wait_until(proxy_cuts(relay) > i || pool_ledger_count(p, "done succeed") >= PUSHES - 4);
    }
    clients_wait(&clients);
    wait_until(pool_stat(p, JOBQ_STAT_BACKLOG) == 0);
    pool_stop(p);
    assert_int_equal(pool_ledger_count(&proxied, "stored twice"), 0);
    pool_close(&proxied);
    if (relay)
        proxy_stop(relay);
    assert_int_equal(pool_ledger_count(p, "begin succeed"), PUSHES);
    assert_int_equal(count_ledger_job_ids(p, "begin succeed"), PUSHES);
}

int main(void)
{
    enum { NO_SQL = 1u << STORE_REDIS };
    static const store_test tests[] = {
        STORE_TEST(test_waiting_clients_receive_results),
        STORE_TEST(test_wait_without_result),
        STORE_TEST(test_result_survives_child_crash),
        STORE_TEST_ONLY(test_lost_lease_rejects_fenced_statement, STORE_REDIS),
        STORE_TEST_EXCEPT(test_completion_is_atomic_under_kills, NO_SQL),
        STORE_TEST_EXCEPT(test_work_after_commit_keeps_lease, NO_SQL),
        STORE_TEST(test_inline_results_and_fenced_statements),
        STORE_TEST(test_concurrent_jobs_keep_separate_results),
        STORE_TEST(test_repeated_push_runs_once),
    };

    return stores_run_on_all("integration/results_and_fencing", tests,
                             sizeof(tests) / sizeof(tests[0]), pool_set_up, pool_tear_down);
}

/* SPDX-License-Identifier: MIT
 *
 * Tests per-minute metrics (N1), doctor (N5), lookups with invalid ids, and schema mismatches.
 *
 * jobq__clock_shift(wall_ms, monotonic_ms) moves the two clocks of this process.
 */
#include <jobqueue/jobqueue.h>

#include <sqlite3.h>

#include "config/settings.h"
#include "core/control/worker_status.h"
#include "core/queue.h"
#include "driver/store/store.h"
#include "harness/actions.h"
#include "store.h"
#include "util/clock.h"
#include "util/error.h"

/* ---- metrics --------------------------------------------------------------------------------- */

static void run_job(jobq_queue *queue, jobq_outcome outcome)
{
    jobq_job *job;

    push(queue, "n", "tries", "9", NULL);
    job = reserve(queue);
    assert_non_null(job);
    assert_ok(jobq_job_settle(job, outcome, outcome == JOBQ_OUTCOME_RELEASED ? 60000 : 600000));
    jobq_job_free(job);
}

/* Sums the metrics of the last hour. */
static void sum_metrics(jobq_queue *queue, int64_t counts[JOBQ_METRICS], int64_t *runs)
{
    jobq_metrics *list;
    int64_t before = 0;
    size_t n;

    memset(counts, 0, JOBQ_METRICS * sizeof(*counts));
    *runs = 0;
    assert_ok(jobq_queue_metrics(queue, "q", 1, 60, &list, &n));
    for (size_t i = 0; i < n; i++) {
        assert_true(list[i].at_ms % 60000 == 0 && list[i].at_ms > before);
        before = list[i].at_ms;
        for (int k = 0; k < JOBQ_METRICS; k++)
            counts[k] += list[i].counts[k];
        for (int k = 0; k < JOBQ_RUN_BUCKETS; k++)
            *runs += list[i].runs[k];
    }
    jobq_metrics_free(list);
}

static void counts_by_minute(void **state)
{
    jobq_queue *queue = *state;
    int64_t counts[JOBQ_METRICS], runs;
    jobq_metrics *list;
    size_t n;

    run_job(queue, JOBQ_OUTCOME_DONE);
    run_job(queue, JOBQ_OUTCOME_DONE);
    run_job(queue, JOBQ_OUTCOME_FAILED);
    run_job(queue, JOBQ_OUTCOME_RELEASED);
    run_job(queue, JOBQ_OUTCOME_FAILED_BY_HANDLER);
    sum_metrics(queue, counts, &runs);
    assert_int_equal(counts[JOBQ_METRIC_DONE], 0); /* still buffered */
    run_job(queue, JOBQ_OUTCOME_TIMED_OUT);        /* flushes the metrics */
    sum_metrics(queue, counts, &runs);
    assert_int_equal(counts[JOBQ_METRIC_PUSHED], 6);
    assert_int_equal(counts[JOBQ_METRIC_DONE], 2);
    assert_int_equal(counts[JOBQ_METRIC_FAILED], 3);
    assert_int_equal(counts[JOBQ_METRIC_RETRIED], 0); /* none has run yet */
    assert_int_equal(counts[JOBQ_METRIC_TIMED_OUT], 1);
    assert_int_equal(counts[JOBQ_METRIC_RELEASED], 1);
    assert_int_equal(counts[JOBQ_METRIC_CRASHED], 0);
    assert_int_equal(runs, 6);
    run_job(queue, JOBQ_OUTCOME_DONE);
    jobq__clock_shift(0, 1100);
    assert_null(reserve(queue)); /* the first call after one second flushes the metrics */
    jobq__clock_shift(0, -1100);
    sum_metrics(queue, counts, &runs);
    assert_int_equal(counts[JOBQ_METRIC_DONE], 3);
    assert_code(jobq_queue_metrics(queue, "q", 1, 0, &list, &n), JOBQ_EINVAL);
    assert_code(jobq_queue_metrics(queue, "q", 1, 1441, &list, &n), JOBQ_EINVAL);
    assert_error_contains("minutes must be an integer from 1 to 1440");
    assert_code(jobq_queue_metrics(queue, "a,b", 3, 1, &list, &n), JOBQ_EINVAL);
    assert_string_equal(jobq_metric_name(JOBQ_METRIC_TIMED_OUT), "timed_out");
    assert_string_equal(jobq_metric_name((jobq_metric)99), "unknown");
}

/* The job is delayed for an hour, and is then ready for 100 s: between 2^16 and 2^17 ms. */
static void counts_wait_from_due_time(void **state)
{
    jobq_queue *queue = *state;
    jobq_metrics *list;
    jobq_job *job;
    size_t n;

    push(queue, "n", "delay", "3600", NULL);
    assert_ok(jobq_queue_advance_time(queue, 3700 * 1000));
    job = reserve(queue);
    assert_non_null(job);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    jobq__queue_flush_metrics(queue);
    assert_ok(jobq_queue_metrics(queue, "q", 1, 10, &list, &n));
    assert_int_equal(n, 1);
    for (int k = 0; k < JOBQ_RUN_BUCKETS; k++)
        assert_int_equal(list[0].waits[k], k == 17);
    assert_in_range(list[0].wait_sum_us, 100000000, 131072000);
    jobq_metrics_free(list);
}

/* Closing a handle flushes its buffered metrics. */
static void flushes_metrics_on_close(void **state)
{
    char dsn[160];
    int64_t counts[JOBQ_METRICS], runs;
    jobq_queue *queue;

    (void)state;
    snprintf(dsn, sizeof(dsn), "sqlite:%s/end.db", jobq_test_tmpdir());
    assert_ok(jobq_queue_new(dsn, NULL, &queue));
    run_job(queue, JOBQ_OUTCOME_DONE);
    jobq_queue_disconnect(queue);
    run_job(queue, JOBQ_OUTCOME_DONE);
    jobq_queue_free(queue);
    assert_ok(jobq_queue_new(dsn, NULL, &queue));
    sum_metrics(queue, counts, &runs);
    assert_int_equal(counts[JOBQ_METRIC_DONE], 2);
    jobq_queue_free(queue);
}

/* ---- doctor ---------------------------------------------------------------------------------- */

typedef struct {
    char text[8192];
} report;

static void record_capacity_finding(void *user_data, const jobq_finding *finding)
{
    report *r = user_data;

    if (strcmp(finding->check, "capacity") == 0) {
        assert_int_equal(finding->severity, JOBQ_FINDING_NOTE);
        snprintf(r->text, sizeof(r->text), "%s\n", finding->text);
    }
}

/* Rules B4 and N5: doctor reports a full queue and how many of its jobs are dead. */
static void doctor_reports_full_queue(void **state)
{
    jobq_queue *queue = *state;
    report r = {{0}};
    jobq_job *job;

    push(queue, "n", NULL, NULL, NULL);
    push(queue, "n", NULL, NULL, NULL);
    job = reserve(queue);
    assert_ok(jobq_job_fail(job));
    jobq_job_free(job);
    assert_ok(jobq_queue_set_capacity(queue, "q", 1, 3));
    assert_ok(jobq_queue_doctor(queue, record_capacity_finding, &r));
    assert_string_equal(r.text, "");
    assert_ok(jobq_queue_set_capacity(queue, "q", 1, 2));
    assert_ok(jobq_queue_doctor(queue, record_capacity_finding, &r));
    assert_string_equal(r.text, "queue \"q\" is full: 2 jobs (1 dead), capacity 2\n");
}

/* ---- invalid ids and schemas ----------------------------------------------------------------- */

/* Rule L3: an invalid id is reported as not found. */
static void invalid_id_is_not_found(void **state)
{
    jobq_info *info;

    assert_int_equal(jobq_test_cancel(*state, "no such id", /* hard */ false), JOBQ_SKIP_NOT_FOUND);
    assert_int_equal(jobq_test_cancel(*state, NULL, /* hard */ false), JOBQ_SKIP_NOT_FOUND);
    assert_code(jobq_queue_find(*state, "no such id", 10, &info), JOBQ_ENOTFOUND);
}

/* A schema mismatch is identified by a flag, so callers need not parse the message. */
static void flags_schema_mismatch(void **state)
{
    jobq_queue *queue = *state, *other;
    struct jobq_error error;
    int64_t values[JOBQ_STATS];
    sqlite3 *db;
    char dsn[200];

    snprintf(dsn, sizeof(dsn), "sqlite:%s", strchr(jobq_queue_dsn(queue), ':') + 1);
    push(queue, "n", NULL, NULL, NULL);
    jobq_queue_disconnect(queue);
    assert_int_equal(sqlite3_open(strchr(dsn, ':') + 1, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db,
                                  "DROP VIEW jobqueue_schema_version; "
                                  "CREATE VIEW jobqueue_schema_version AS "
                                  "SELECT 999 AS version, 999 AS compatible_version",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    sqlite3_close(db);
    assert_ok(jobq_queue_new(dsn, NULL, &other));
    assert_code(jobq_queue_stats(other, "q", 1, values), JOBQ_ECONF);
    jobq__error_save(&error);
    assert_true(error.flags & JOBQ__SCHEMA);
    jobq_queue_free(other);
}

/* ---- names and worker status ----------------------------------------------------------------- */

static void display_name_omits_adapter_prefix(void **state)
{
    (void)state;
    assert_string_equal(jobq_display_name("laravel:App\\Jobs\\Send"), "App\\Jobs\\Send");
    assert_string_equal(jobq_display_name("symfony:App\\Send"), "App\\Send");
    assert_string_equal(jobq_display_name("mail:send"), "mail:send");
    assert_string_equal(jobq_display_name("laravel:"), "laravel:");
    assert_null(jobq_display_name(NULL));
}

static void worker_status_survives_hostile_names(void **state)
{
    const jobq__worker_status written = {
        .memory_bytes = 7,
        .jobs = {{"id", "a\nmail@1", "\xff", 5, 9, {"a\tb", 2, 6}}},
        .job_count = 1};
    char truncated[] = "job\t5\tid", empty[] = "", without_job[] = "step\t6\ta\t2";
    jobq__worker_status parsed = {0};
    jobq__buf lines = {0};

    (void)state;
    jobq__worker_status_write(&written, &lines);
    assert_string_equal(jobq__buf_text(&lines), "memory\t7\njob\t5\tid\t?\t?\t9\nstep\t6\t?\t2\n");
    jobq__buf_free(&lines);
    jobq__worker_status_read_line(&parsed, truncated);
    jobq__worker_status_read_line(&parsed, empty);
    jobq__worker_status_read_line(&parsed, without_job);
    assert_int_equal(parsed.job_count, 0);
}

/* ---- recent activity (rule N9) --------------------------------------------------------------- */

static void expect_recent_count(jobq_queue *queue, const char *name, size_t count)
{
    jobq_list *list;

    assert_ok(jobq_queue_recent(queue, name, 1000000, &list));
    assert_int_equal(jobq_list_count(list), count);
    jobq_list_free(list);
}

static void completed_job_is_listed_without_its_data(void **state)
{
    jobq_queue *queue = *state;
    jobq_message *m = message("mail", "id", "mine");
    const char *key, *value;
    jobq_attempt attempt;
    size_t key_n, value_n;
    jobq_info *info;
    jobq_job *job;

    assert_ok(jobq_conf_set(jobq_message_options(m), "tags", "user:7", 6));
    assert_ok(jobq_message_add_context(m, "token", 5, "secret", 6));
    assert_true(jobq_queue_push(queue, m) >= 0);
    jobq_message_free(m);
    job = reserve(queue);
    jobq__clock_shift(3000, 3000);
    assert_ok(jobq_job_done(job));
    jobq_job_free(job);
    run_job(queue, JOBQ_OUTCOME_FAILED);
    jobq__queue_flush_metrics(queue);

    expect_recent_count(queue, NULL, 1);
    assert_code(jobq_queue_find(queue, "mine", 4, &info), JOBQ_ENOTFOUND);
    assert_code(jobq_queue_find_recent(queue, "other", 5, &info), JOBQ_ENOTFOUND);
    assert_ok(jobq_queue_find_recent(queue, "mine", 4, &info));
    assert_string_equal(jobq_info_text(info, JOBQ_INFO_NAME, NULL), "mail");
    assert_int_equal(jobq_info_number(info, JOBQ_INFO_STATE), JOBQ_DONE);
    assert_memory_equal(jobq_info_tag(info, 0, &key_n), "user:7", 6);
    assert_false(jobq_info_context(info, 0, &key, &key_n, &value, &value_n));
    assert_null(jobq_info_body(info, NULL, NULL));
    assert_true(jobq_info_attempt(info, 0, &attempt));
    assert_in_range(attempt.ended_at_ms - attempt.started_at_ms, 3000, 60000);
    jobq_info_free(info);

    jobq__clock_shift(INT64_C(7) * 86400000 - 60000, INT64_C(7) * 86400000 - 60000);
    expect_recent_count(queue, NULL, 1);
    jobq__clock_shift(INT64_C(8) * 86400000 + 60000, INT64_C(8) * 86400000 + 60000);
    expect_recent_count(queue, NULL, 0);
}

static void count_attempt(jobq_queue *queue, const char *queue_name, const char *name,
                          jobq_outcome outcome, int64_t run_us)
{
    const jobq__ended_attempt attempt = {.queue = jobq__slice_text(queue_name),
                                         .id = jobq__slice_text(name),
                                         .name = jobq__slice_text(name),
                                         .ended_at_ms = jobq__clock_wall_ms(),
                                         .history_mb = 1,
                                         .run_us = run_us};

    jobq__metrics_count_outcome(&queue->metrics, &attempt, outcome, &(jobq__disposition){0});
}

static void flood_keeps_recent_jobs_of_other_queues(void **state)
{
    jobq_queue *queue = *state;
    jobq_history history;
    jobq_list *list;

    count_attempt(queue, "quiet", "rare", JOBQ_OUTCOME_DONE, 0);
    for (int i = 1; i <= 90000; i++) {
        count_attempt(queue, "q", i == 90000 ? "last" : "flood", JOBQ_OUTCOME_DONE, 0);
        if (i % 45000 == 0) {
            assert_ok(jobq__metrics_buffer_flush(&queue->metrics, queue->store));
            jobq__clock_shift(i, i);
        }
    }
    assert_ok(jobq_queue_history(queue, "q", &history));
    assert_in_range(history.bytes, 920000, (1 << 20) * 9 / 10);
    assert_string_equal(history.evicted_queue, "q");
    expect_recent_count(queue, "q", (size_t)history.jobs);
    expect_recent_count(queue, "quiet", 1);
    assert_ok(jobq_queue_recent(queue, NULL, 1, &list));
    assert_int_equal(jobq_list_count(list), 1);
    assert_string_equal(jobq_info_text(jobq_list_get(list, 0), JOBQ_INFO_NAME, NULL), "last");
    jobq_list_free(list);
}

static const jobq_driver *real_driver;
static int reads_of_all_queues;

static int count_reads(void *store, jobq_activity_range *range)
{
    reads_of_all_queues += !range->queue.p;
    return real_driver->read_activity(store, range);
}

/* rule N9: the jobs arrive one at a time, and fill the budget about twice. */
static void many_workers_and_queues_share_one_budget(void **state)
{
    enum { WORKERS = 50, QUEUES = 199, JOBS = 4000, BUDGET = 1 << 20 };
    static jobq_driver counting;
    jobq_queue *queue = *state;
    jobq__activity workers[WORKERS] = {0};
    jobq__ended_attempt attempt = {.id = {"id", 2}, .name = {"n", 1}, .history_mb = 1};
    jobq_history history;
    char name[16];

    real_driver = queue->store->driver;
    counting = *real_driver;
    counting.read_activity = count_reads;
    queue->store->driver = &counting;
    attempt.worker = jobq__slice_text("a-host-with-a-long-name.example.org:12345:0123456789abcdef");
    attempt.ended_at_ms = jobq__clock_wall_ms() - JOBS;
    for (int i = 0; i < JOBS; i++, attempt.ended_at_ms++) {
        snprintf(name, sizeof(name), "q%d", i % QUEUES);
        attempt.queue = jobq__slice_text(name);
        jobq__activity_add(&workers[i % WORKERS], &attempt, true, false);
        assert_ok(jobq__activity_flush(&workers[i % WORKERS], queue->store));
    }
    for (int i = 0; i < WORKERS; i++)
        jobq__activity_free(&workers[i]);

    /* An eviction frees a tenth of the budget, and reads the totals of eight days. */
    assert_in_range(reads_of_all_queues, 8, 10 * 8);
    assert_ok(jobq_queue_history(queue, NULL, &history));
    assert_int_equal(history.queues, QUEUES);
    assert_in_range(history.bytes, BUDGET * 89 / 100, BUDGET * 125 / 100);
    expect_recent_count(queue, NULL, (size_t)history.jobs);
}

/* A quiet queue needs a row for each job. The long name gives a summary about 240 bytes. */
static void default_history_keeps_20000_jobs_of_two_days(void **state)
{
    enum { JOBS = 20000, INTERVAL_MS = 47 * 3600000 / JOBS };
    static const char name[210];
    jobq_queue *queue = *state;
    jobq__ended_attempt attempt = {.queue = {"q", 1},
                                   .id = {"id", 2},
                                   .name = {name, sizeof(name)},
                                   .history_mb = queue->conf->s.history_mb};
    jobq__activity worker = {0};
    int64_t mono_ms = 1;

    attempt.ended_at_ms = jobq__clock_wall_ms() - (int64_t)JOBS * INTERVAL_MS;
    for (int i = 0; i < JOBS; i++, attempt.ended_at_ms += INTERVAL_MS)
        jobq__activity_add(&worker, &attempt, /* is_done */ true, /* is_failure */ false);
    assert_ok(jobq__activity_flush(&worker, queue->store));
    for (int i = 0; i < 3; i++) /* this deletes expired entries too */
        mono_ms = jobq__activity_sample_backlog(&worker, queue->store, attempt.queue, mono_ms);
    jobq__activity_free(&worker);
    expect_recent_count(queue, "q", JOBS);
}

static void metrics_per_name_are_bounded(void **state)
{
    jobq_queue *queue = *state;
    jobq_name_metrics *list;
    int64_t span_ms;
    size_t count;
    char name[16];

    count_attempt(queue, "q", "a", JOBQ_OUTCOME_DONE, 500);
    assert_ok(jobq__metrics_buffer_flush(&queue->metrics, queue->store));
    count_attempt(queue, "q", "a", JOBQ_OUTCOME_CRASHED, 100);
    count_attempt(queue, "q", "a", JOBQ_OUTCOME_UNDECODABLE, -1);
    for (int i = 1; i < JOBQ_NAMES_PER_QUEUE + 50; i++) {
        snprintf(name, sizeof(name), "n%d", i);
        count_attempt(queue, "q", name, JOBQ_OUTCOME_DONE, 1);
    }
    assert_ok(jobq__metrics_buffer_flush(&queue->metrics, queue->store));
    assert_ok(jobq_queue_name_metrics(queue, NULL, 60, &list, &count, &span_ms));
    assert_int_equal(count, JOBQ_NAMES_PER_QUEUE + 1);
    assert_null(list[0].name);
    assert_int_equal(list[0].done, 50);
    assert_string_equal(list[1].name, "a");
    assert_int_equal(list[1].done, 1);
    assert_int_equal(list[1].failed, 1);
    assert_int_equal(list[1].runs, 2);
    assert_int_equal(list[1].run_sum_us, 600);
    assert_int_equal(list[1].run_max_us, 500);
    assert_in_range(span_ms, 60 * 60000, 70 * 60000);
    jobq_name_metrics_free(list);
}

static void backlog_is_recorded_once_per_minute(void **state)
{
    static const int64_t expected[] = {-1, 2, 2, 3, 3, 3, 3, 3, 3, -1};
    const jobq_slice name = jobq__slice_text("q");
    const int64_t minute = jobq__clock_wall_ms() / 60000 + 1;
    const int64_t shift_ms = minute * 60000 - jobq__clock_wall_ms();
    jobq_queue *queue = *state;
    jobq__activity other_worker = {0};
    int64_t values[10];

    push(queue, "n", "delay", "3600", NULL);
    push(queue, "n", "delay", "3600", NULL);
    assert_null(reserve(queue));
    jobq__clock_shift(shift_ms, 60000);
    assert_null(reserve(queue));
    push(queue, "n", "delay", "3600", NULL);
    jobq__activity_sample_backlog(
        &other_worker, queue->store, name,
        jobq__activity_sample_backlog(&other_worker, queue->store, name, 1));
    jobq__activity_free(&other_worker);
    jobq__clock_shift(120000, 3600000);
    assert_null(reserve(queue));
    assert_ok(jobq_queue_backlogs(queue, NULL, minute - 1, 10, values));
    assert_memory_equal(values, expected, sizeof(expected));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        on_both(counts_by_minute),
        cmocka_unit_test(flushes_metrics_on_close),
        on_both(completed_job_is_listed_without_its_data),
        on_memory(default_history_keeps_20000_jobs_of_two_days),
        on_memory(flood_keeps_recent_jobs_of_other_queues),
        on_memory(many_workers_and_queues_share_one_budget),
        on_both(metrics_per_name_are_bounded),
        on_both(backlog_is_recorded_once_per_minute),
        on_both(doctor_reports_full_queue),
        on_both(invalid_id_is_not_found),
        on_sqlite(flags_schema_mismatch),
        on_memory(counts_wait_from_due_time),
        cmocka_unit_test(worker_status_survives_hostile_names),
        cmocka_unit_test(display_name_omits_adapter_prefix),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

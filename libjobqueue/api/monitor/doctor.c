/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue doctor": checks of the connection, clock, schema, leases, workers, pauses,
 * schedules and flows. The checks here work on every store. Each driver adds its own, such as
 * durability, eviction and disk space.
 *
 * A check that returns an int returns 0 even if it finds problems. An error code means that it
 * could not read the store, and ends the run.
 */
#include <inttypes.h>
#include <jobqueue/flow.h>
#include <jobqueue/limits.h>
#include <jobqueue/schedule.h>
#include <jobqueue/sys/admin.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/history.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "api/copy/copy.h"
#include "api/inspect/list.h"
#include "config/settings.h"
#include "core/control/pauses.h"
#include "core/control/workers.h"
#include "orchestration/coordinator/health.h"
#include "orchestration/coordinator/txn/outbox.h"
#include "payload/arguments.h"
#include "util/clock.h"
#include "util/error.h"
#include "util/shell.h"
#include "util/str.h"

enum {
    PING_COUNT = 5,
    SKEW_NOTE_MS = 1000,
    SKEW_PROBLEM_MS = 10000,
    DEFAULT_LEASE_MS = 30000,
    WAIT_TOO_LONG_MS = 60000, /* age at which a ready job with no worker is a problem */
    SAMPLE_SIZE = 100,        /* jobs inspected per queue and state */
    ADVICE_SIZE = 800,        /* fits a quoted name */
    MIN_ROUND_TRIPS = 10      /* a lease must be at least this many round trips long */
};

typedef struct {
    /* From the caller: */
    jobq_queue *queue;
    void (*on_finding)(void *user_data, const jobq_finding *finding);
    /* Optional. Provides a queue's cached statistics, or returns false if it has none. */
    bool (*get_stats)(void *user_data, const char *name, int64_t *values_out);
    void *user_data;

    /* Measured by check_connection: */
    int64_t slowest_us;     /* the longest round trip to the store */
    int64_t skew_ms;        /* how far the store's clock is ahead of this host's */
    int64_t uncertainty_ms; /* the possible error of skew_ms */

    /* Read once for several checks: */
    jobq_workers *workers;      /* the live workers; NULL if they could not be read */
    jobq_limits *paused_queues; /* a pause has the same type as a limit */

    int problems;      /* the number of findings with that severity, which is the run's result */
    int flow_findings; /* including those beyond MAX_FLOW_FINDINGS, which are not shown */
    bool hide_payloads;
} doctor_run;

/* ---- reporting ------------------------------------------------------------------------------- */

JOBQ_PRINTF(5, 6)
static void report_finding(doctor_run *run, jobq_finding_severity severity, const char *check,
                           const char *advice, const char *fmt, ...)
{
    char text[1400];
    jobq_finding finding = {severity, check, text, advice};
    va_list args;

    va_start(args, fmt);
    jobq__vformat(text, sizeof(text), fmt, args);
    va_end(args);
    run->problems += severity == JOBQ_FINDING_PROBLEM;
    run->on_finding(run->user_data, &finding);
}

/* Advice about a server or its log does not apply to a file-based store. */
static bool is_file_store(const doctor_run *run)
{
    return jobq__store_driver(run->queue->store)->features & JOBQ_FEATURE_FILE;
}

static const char *advice_for(const doctor_run *run, const struct jobq_error *error)
{
    if (error->flags & JOBQ__SCHEMA) /* the message names the remedy */
        return NULL;
    if ((error->flags & JOBQ__FATAL) || error->code == JOBQ_ECONF)
        return "check the DSN and the database, files and credentials that it refers to";
    if (error->code == JOBQ_ETIMEOUT)
        return "check the load on the store, or increase read_timeout";
    if (error->code == JOBQ_EBUSY)
        return "find the process that holds the lock, or increase read_timeout";
    if (is_file_store(run))
        return "make the file and its directory writable, check that the disk is not full or "
               "read-only, and restore a corrupt file from a backup";
    if (error->code == JOBQ_ECONNECT)
        return "check that the store is running, that the DSN's host and port are correct, "
               "and that no firewall blocks them";
    return "check the server's log";
}

/* Reports the last error as a finding, preserves it and returns `rc`. */
static int report_error(doctor_run *run, const char *check, int rc)
{
    struct jobq_error saved;

    jobq__error_save(&saved);
    report_finding(run, JOBQ_FINDING_PROBLEM, check, advice_for(run, &saved), "%s",
                   jobq_error_message(jobq_error_last()));
    jobq__error_restore(&saved);
    return rc;
}

/* ---- connection, clock ----------------------------------------------------------------------- */

/* Measures latency and clock skew. The fastest round trip gives the tightest bound on the skew. */
static int measure_round_trips(doctor_run *run)
{
    int64_t fastest_us = INT64_MAX;

    for (int i = 0; i < PING_COUNT; i++) {
        const int64_t host_time_ms = jobq__clock_wall_ms();
        const int64_t started_us = jobq__clock_mono_us();
        int64_t store_time_ms, elapsed_us;
        const int rc = jobq__store_now(run->queue->store, &store_time_ms);

        if (rc < 0)
            return rc;
        elapsed_us = jobq__clock_mono_us() - started_us;
        run->slowest_us = elapsed_us > run->slowest_us ? elapsed_us : run->slowest_us;
        if (elapsed_us < fastest_us) {
            const int64_t one_way_ms = elapsed_us / 1000 / 2;

            fastest_us = elapsed_us;
            run->uncertainty_ms = one_way_ms + 1; /* rounded up */
            run->skew_ms = store_time_ms - (host_time_ms + one_way_ms);
        }
    }
    return 0;
}

static int check_connection(doctor_run *run)
{
    int64_t now;
    int rc = jobq__store_now(run->queue->store, &now); /* connects */

    rc = rc < 0 ? rc : measure_round_trips(run);
    if (rc < 0)
        return report_error(run, "connection", jobq__count_if_failed(run->queue, rc));
    report_finding(run, JOBQ_FINDING_OK, "connection", NULL,
                   "%s is reachable; the slowest of %d round trips took %.3f ms",
                   jobq_queue_dsn(run->queue), PING_COUNT, (double)run->slowest_us / 1000);
    return 0;
}

static void check_clock(doctor_run *run)
{
    const int64_t skew = run->skew_ms < 0 ? -run->skew_ms : run->skew_ms;
    jobq_finding_severity severity = JOBQ_FINDING_OK;
    const char *advice = NULL;

    if (jobq__store_driver(run->queue->store)->features & JOBQ_FEATURE_HOST_CLOCK) {
        report_finding(run, JOBQ_FINDING_OK, "clock", NULL, "the store uses this host's clock");
        return;
    }

    if (skew > run->uncertainty_ms + SKEW_NOTE_MS) {
        severity = JOBQ_FINDING_NOTE;
        advice = "synchronise the clocks (chrony, systemd-timesyncd); leases are not affected, "
                 "but absolute times and displayed timestamps are";
    }
    if (skew > run->uncertainty_ms + SKEW_PROBLEM_MS)
        severity = JOBQ_FINDING_PROBLEM;
    report_finding(run, severity, "clock", advice,
                   "the store's clock is %" PRId64 " ms %s this host's (+/- %" PRId64 " ms)", skew,
                   run->skew_ms < 0 ? "behind" : "ahead of", run->uncertainty_ms);
}

/* ---- schema, lease --------------------------------------------------------------------------- */

/* Reads run->workers for the later checks. The read needs a current schema, so it also tests
 * that. */
static void load_workers_and_check_schema(doctor_run *run)
{
    if (jobq_queue_workers(run->queue, &run->workers) < 0) {
        report_finding(run, JOBQ_FINDING_PROBLEM, "schema",
                       "run \"jobqueue migrate\" as a user who is allowed to change the schema",
                       "%s", jobq_error_message(jobq_error_last()));
        return;
    }
    report_finding(run, JOBQ_FINDING_OK, "schema", NULL,
                   "the schema is up to date for libjobqueue %s", jobq_version());
}

/* Checks that leases are long enough for the store's latency. A worker renews its lease after a
 * third of its length. A failed renewal must be retried within the remaining two thirds, on a
 * connection that also carries all other traffic.
 *
 * In a file, read_timeout limits the wait for the write lock, and the store extends the leases by
 * the length of that wait. */
static void check_lease(doctor_run *run)
{
    const int64_t timeout = run->queue->conf->s.read_timeout_ms;
    size_t n = jobq_workers_count(run->workers);
    const char *which = n ? "the shortest" : "the default";
    int64_t lease = n ? INT64_MAX : DEFAULT_LEASE_MS, worker_lease;

    for (size_t i = 0; i < n; i++) {
        worker_lease = jobq_workers_get(run->workers, i)->lease_ms;
        lease = worker_lease < lease ? worker_lease : lease;
    }

    if (run->slowest_us * MIN_ROUND_TRIPS / 1000 > lease)
        report_finding(
            run, JOBQ_FINDING_PROBLEM, "lease",
            "increase the workers' --lease, or reduce the latency between workers and store",
            "%s lease is %.10g s and a round trip took %.3g s; a lease shorter than %d "
            "round trips is likely to expire",
            which, (double)lease / 1000, (double)run->slowest_us / 1e6, MIN_ROUND_TRIPS);
    else if (timeout * 2 > lease && !is_file_store(run))
        report_finding(
            run, JOBQ_FINDING_NOTE, "lease",
            "decrease read_timeout, or increase the workers' --lease",
            "%s lease is %.10g s; it may expire if one call blocks for read_timeout (%.10g s)",
            which, (double)lease / 1000, (double)timeout / 1000);
    else
        report_finding(run, JOBQ_FINDING_OK, "lease", NULL,
                       "%s lease is %.10g s and is renewed within a third of that time", which,
                       (double)lease / 1000);
}

/* ---- pauses ---------------------------------------------------------------------------------- */

enum { ATTRIBUTION_SIZE = 600 };

enum { AGE_SIZE = 32 };

static const char *format_age(int64_t ms, char out[AGE_SIZE])
{
    const int64_t seconds = jobq__max(ms / 1000, 1), minutes = seconds / 60;

    if (seconds < 120)
        jobq__format(out, AGE_SIZE, "%" PRId64 " s", seconds);
    else if (minutes < 120)
        jobq__format(out, AGE_SIZE, "%" PRId64 " min", minutes);
    else
        jobq__format(out, AGE_SIZE, "%" PRId64 " h", minutes / 60);
    return out;
}

/* Returns a suffix such as "; set by ada@web-1 5 min ago: disk full". `pause` may be NULL. */
static const char *format_attribution(const doctor_run *run, const jobq_limit *pause,
                                      char out[ATTRIBUTION_SIZE])
{
    const jobq_attribution a = pause ? pause->attribution : (jobq_attribution){0};
    const int64_t age_ms = jobq__clock_wall_ms() + run->skew_ms - a.set_at_ms;
    char age[AGE_SIZE];

    if (!a.set_by)
        return "";
    jobq__format(out, ATTRIBUTION_SIZE, "; set by %s %s ago%s%s", a.set_by, format_age(age_ms, age),
                 a.note ? ": " : "", a.note ? a.note : "");
    return out;
}

/* Reports the pauses that apply only to the jobs with some name, tag, argument or group. */
static int check_job_pauses(doctor_run *run)
{
    char text[ATTRIBUTION_SIZE];
    const jobq_limit *pause;
    jobq_limits *pauses;
    const int rc = jobq_queue_pauses(run->queue, /* name */ NULL, 0, &pauses);

    if (rc < 0)
        return report_error(run, "paused", rc);
    for (size_t i = 0; (pause = jobq_limits_get(pauses, i)) != NULL; i++) {
        static const char *const options[] = {"name", "tag", "arg", "group"};
        char hidden[JOBQ__HIDDEN_SELECTOR_SIZE], word[JOBQ__SHELL_WORD_SIZE];
        const char *arg =
            run->hide_payloads ? jobq__hide_selector_value(pause->arg, hidden) : pause->arg;
        const char *const values[] = {pause->name, pause->tag, arg, pause->group};

        for (size_t k = 0; k < JOBQ_ARRAY_LENGTH(options); k++)
            if (values[k])
                report_finding(run, JOBQ_FINDING_NOTE, "paused",
                               "run \"jobqueue resume\" with the queue's name and that option",
                               "queue \"%s\" is paused for --%s=%s%s", pause->queue, options[k],
                               jobq__shell_quote(values[k], word),
                               format_attribution(run, pause, text));
    }
    jobq_limits_free(pauses);
    return 0;
}

static int check_worker_pauses(doctor_run *run)
{
    char text[ATTRIBUTION_SIZE], advice[ADVICE_SIZE], word[JOBQ__SHELL_WORD_SIZE];
    const jobq_limit *pause;
    jobq_limits *pauses;
    const int rc = jobq_queue_paused_workers(run->queue, &pauses);

    if (rc < 0)
        return report_error(run, "paused", rc);
    for (size_t i = 0; (pause = jobq_limits_get(pauses, i)) != NULL; i++) {
        int count = 0;

        for (size_t k = 0; k < jobq_workers_count(run->workers); k++)
            count += jobq__target_covers(pause->worker, jobq_workers_get(run->workers, k)->id);
        jobq__format(advice, sizeof(advice), "run \"jobqueue resume --worker=%s\"",
                     jobq__shell_quote(pause->worker, word));
        report_finding(run, JOBQ_FINDING_NOTE, "paused", advice,
                       "%s is paused, with %d live worker%s%s", pause->worker, count,
                       jobq__plural(count), format_attribution(run, pause, text));
    }
    jobq_limits_free(pauses);
    return 0;
}

/* ---- each queue and its workers -------------------------------------------------------------- */

static bool contains(const char *const *list, const char *wanted)
{
    while (*list && strcmp(*list, wanted) != 0)
        list++;
    return *list != NULL;
}

static bool has_handler(const jobq_workers *workers, const char *queue, const jobq_info *info)
{
    char handler[300];

    snprintf(handler, sizeof(handler), "%s@%" PRId64, jobq_info_text(info, JOBQ_INFO_NAME, NULL),
             jobq_info_number(info, JOBQ_INFO_VERSION));
    for (size_t i = 0; i < jobq_workers_count(workers); i++)
        if (contains(jobq_workers_get(workers, i)->queues, queue) &&
            contains(jobq_workers_get(workers, i)->handlers, handler))
            return true;
    return false;
}

/* Reports jobs that no live worker can run. A worker snoozes a job for which it has no handler by
 * at most a minute, so only the delayed jobs that are due first are inspected. */
static int check_handlers(doctor_run *run, const char *queue)
{
    const jobq_info *first = NULL;
    size_t n = 0;
    jobq_list *list;
    const jobq_list_params delayed = {.queue = jobq__slice_text(queue),
                                      .state = JOBQ_DELAYED,
                                      .limit = SAMPLE_SIZE,
                                      .keys_only = true};
    int rc = jobq__list_read(run->queue, &delayed, &list);

    if (rc < 0)
        return report_error(run, "handlers", rc);
    for (size_t i = 0; i < jobq_list_count(list); i++) {
        const jobq_info *info = jobq_list_get(list, i);

        if (!jobq_info_number(info, JOBQ_INFO_SNOOZED) || has_handler(run->workers, queue, info))
            continue;
        first = first ? first : info;
        n++;
    }
    if (first)
        report_finding(
            run, JOBQ_FINDING_PROBLEM, "handlers",
            "start a worker with that handler; the jobs are marked dead after "
            "--unknown-handler-timeout",
            "queue \"%s\" has %zu%s job%s for which no live worker has a handler; the first is "
            "\"%s\" version %" PRId64,
            queue, n, n == SAMPLE_SIZE ? " or more" : "", jobq__plural((int64_t)n),
            jobq_display_name(jobq_info_text(first, JOBQ_INFO_NAME, NULL)),
            jobq_info_number(first, JOBQ_INFO_VERSION));
    jobq_list_free(list);
    return 0;
}

enum { LARGE_PAYLOAD_BYTES = 100000, PAYLOAD_PAGE = 25 };

typedef struct {
    doctor_run *run;
    const char *queue;
    jobq__buf reported; /* job names, one per line */
    size_t jobs;        /* inspected in the current state */
} payload_check;

/* Reports each job name with a large payload once. The page comes without such payloads, and
 * `omitted_bytes` is their size. Returns 1 to stop the listing, or 0 for another page. It stops at
 * the first page with a large payload, because even measuring those can be slow for the store. */
static int report_large_payloads(void *context, const jobq_batch *page)
{
    payload_check *sample = context;
    bool has_large = false;
    char advice[ADVICE_SIZE], word[JOBQ__SHELL_WORD_SIZE];

    jobq__format(advice, sizeof(advice),
                 "pass a reference instead of the data; \"jobqueue jobs --queue=%s "
                 "--larger-than=%d\" lists such jobs",
                 jobq__shell_quote(sample->queue, word), LARGE_PAYLOAD_BYTES);
    for (const jobq_record *job = page->first; job; job = job->next) {
        if (job->omitted_bytes <= LARGE_PAYLOAD_BYTES)
            continue;
        has_large = true;
        if (jobq__lines_contain(jobq__slice(sample->reported.p, sample->reported.n), job->name.p,
                                job->name.n))
            continue;
        jobq__buf_addf(&sample->reported, "%s\n", (const char *)job->name.p);
        report_finding(sample->run, JOBQ_FINDING_NOTE, "payloads", advice,
                       "\"%s\" in queue \"%s\" has large payloads, such as %zu kB in job \"%s\"",
                       jobq_display_name(job->name.p), sample->queue, job->omitted_bytes / 1000,
                       (const char *)job->id.p);
    }
    sample->jobs += page->count;
    return has_large || sample->jobs >= SAMPLE_SIZE;
}

static int check_payloads(doctor_run *run, const char *queue, const int64_t *stats)
{
    const int64_t counts[JOBQ_STATES] = {[JOBQ_READY] = stats[JOBQ_STAT_READY],
                                         [JOBQ_DELAYED] = stats[JOBQ_STAT_DELAYED],
                                         [JOBQ_BLOCKED] = stats[JOBQ_STAT_BLOCKED],
                                         [JOBQ_DEAD] =
                                             stats[JOBQ_STAT_DEAD] + stats[JOBQ_STAT_CANCELLED],
                                         [JOBQ_DONE] = 1 /* unknown, so assume some */};
    jobq_list_params list = {
        .queue = jobq__slice_text(queue), .limit = PAYLOAD_PAGE, .omits_large = true};
    payload_check sample = {.run = run, .queue = queue};
    int rc = 0;

    for (list.state = 0; list.state < JOBQ_STATES && rc >= 0; list.state++) {
        sample.jobs = 0;
        if (counts[list.state] > 0)
            rc = jobq__list_each_page(run->queue->store, list, report_large_payloads, &sample);
    }
    jobq__buf_free(&sample.reported);
    return rc < 0 ? report_error(run, "payloads", rc) : 0;
}

/* A full queue is only a note, because the backpressure may be intended. */
static void check_capacity(doctor_run *run, const char *name, const int64_t *stats)
{
    const int64_t total = stats[JOBQ_STAT_BACKLOG] + stats[JOBQ_STAT_DEAD];

    if (stats[JOBQ_STAT_CAPACITY] && total >= stats[JOBQ_STAT_CAPACITY])
        report_finding(
            run, JOBQ_FINDING_NOTE, "capacity",
            "start more workers, delete dead jobs, or increase the limit "
            "with \"jobqueue capacity\"",
            "queue \"%s\" is full: %" PRId64 " job%s (%" PRId64 " dead), capacity %" PRId64, name,
            total, jobq__plural(total), stats[JOBQ_STAT_DEAD], stats[JOBQ_STAT_CAPACITY]);
}

/* Reports lost or stuck messages between queues. A flow whose jobs are in several queues needs them
 * to advance. They are numbered, so a gap reveals a loss. */
static void check_flow_messages(doctor_run *run, const char *name)
{
    jobq__outbox_health health;

    if (jobq__outbox_inspect(run->queue->store, jobq__slice_text(name), &health) < 0)
        return; /* the other checks report a store that cannot be read */
    if (health.lost > 0)
        report_finding(run, JOBQ_FINDING_PROBLEM, "flows",
                       "the store has lost writes, for example in a failover; run \"jobqueue "
                       "flows\" and look for flows that do not finish",
                       "queue \"%s\" never received %" PRId64 " message%s from other queues", name,
                       health.lost, jobq__plural(health.lost));
    if (health.undelivered_ms > WAIT_TOO_LONG_MS)
        report_finding(run, JOBQ_FINDING_PROBLEM, "flows",
                       "start a worker for this queue, and check that the store accepts writes",
                       "queue \"%s\" has had a message for another queue for %" PRId64 " s", name,
                       health.undelivered_ms / 1000);
}

static int read_stats(const doctor_run *run, const char *name, int64_t *stats_out)
{
    if (run->get_stats && run->get_stats(run->user_data, name, stats_out))
        return 0;
    return jobq_queue_stats(run->queue, name, strlen(name), stats_out);
}

static void check_queue_pause(doctor_run *run, const char *name, const int64_t *stats)
{
    const int64_t waiting = stats[JOBQ_STAT_BACKLOG] - stats[JOBQ_STAT_RESERVED];
    char text[ATTRIBUTION_SIZE];

    if (stats[JOBQ_STAT_PAUSED])
        report_finding(
            run, JOBQ_FINDING_NOTE, "paused",
            "run \"jobqueue resume\" with the queue's name or with --all",
            "queue \"%s\" is paused with %" PRId64 " waiting job%s%s", name, waiting,
            jobq__plural(waiting),
            format_attribution(run, jobq_limits_find_pause(run->paused_queues, name), text));
}

static void check_queue_has_worker(doctor_run *run, const char *name, const int64_t *stats)
{
    const int64_t age = stats[JOBQ_STAT_OLDEST_READY_AGE_MS];
    const jobq_worker_count workers = jobq_workers_count_running(run->workers, name);
    char advice[ADVICE_SIZE], word[JOBQ__SHELL_WORD_SIZE];

    if (workers.in_maintenance > 0)
        report_finding(run, JOBQ_FINDING_NOTE, "workers", "in Laravel, run \"php artisan up\"",
                       "queue \"%s\" has %" PRId64 " worker%s in maintenance mode", name,
                       workers.in_maintenance, jobq__plural(workers.in_maintenance));
    if (workers.total > 0)
        return;
    jobq__format(advice, sizeof(advice),
                 "start a worker with this queue in its --queue list, or run \"jobqueue move "
                 "--queue=%s --to=QUEUE\"",
                 jobq__shell_quote(name, word));
    if (stats[JOBQ_STAT_READY] && age > WAIT_TOO_LONG_MS)
        report_finding(run, JOBQ_FINDING_PROBLEM, "workers", advice,
                       "queue \"%s\" has %" PRId64
                       " ready job%s and no live worker; the oldest has waited %" PRId64 " s",
                       name, stats[JOBQ_STAT_READY], jobq__plural(stats[JOBQ_STAT_READY]),
                       age / 1000);
    else if (stats[JOBQ_STAT_BLOCKED])
        report_finding(run, JOBQ_FINDING_PROBLEM, "workers", advice,
                       "queue \"%s\" has %" PRId64 " blocked job%s and no live worker", name,
                       stats[JOBQ_STAT_BLOCKED], jobq__plural(stats[JOBQ_STAT_BLOCKED]));
}

static int check_queue(doctor_run *run, const char *name)
{
    int64_t stats[JOBQ_STATS];
    int rc = read_stats(run, name, stats);

    if (rc < 0)
        return report_error(run, "workers", rc);
    check_queue_pause(run, name, stats);
    check_capacity(run, name, stats);
    run->problems +=
        jobq__coordinator_check(run->queue->store, name, run->on_finding, run->user_data);
    check_flow_messages(run, name);
    check_queue_has_worker(run, name, stats);
    rc = stats[JOBQ_STAT_DELAYED] ? check_handlers(run, name) : 0;
    return rc < 0 ? rc : check_payloads(run, name, stats);
}

/* Reports queues whose stored name is invalid, which jobq_queue_names leaves out. A read error is
 * ignored, because check_all_queues has just read the names and reports such errors. */
static void check_queue_names(doctor_run *run)
{
    jobq_batch queues = {0};

    jobq__store_all_queues(run->queue->store, &queues);
    for (const jobq_record *r = queues.first; r; r = r->next)
        if (!jobq__queue_is_internal(r->queue) && jobq__check_queue(r->queue.p, r->queue.n) < 0)
            report_finding(run, JOBQ_FINDING_PROBLEM, "queues", "correct the name in the store",
                           "no worker can serve a queue whose name is damaged: %s",
                           jobq_error_message(jobq_error_last()));
    jobq__error_clear();
    jobq__batch_free(&queues);
}

static int check_all_queues(doctor_run *run)
{
    const int problems_before = run->problems;
    char **names;
    size_t count;
    int rc = jobq_queue_names(run->queue, &names, &count);

    if (rc < 0)
        return report_error(run, "workers", rc);
    check_queue_names(run);
    for (size_t i = 0; i < count && rc == 0; i++)
        rc = check_queue(run, names[i]);
    jobq_names_free(names, count);
    if (rc == 0 && run->problems == problems_before)
        report_finding(run, JOBQ_FINDING_OK, "workers", NULL,
                       "%zu live; no job has waited more than %d s in a queue without a worker",
                       jobq_workers_count(run->workers), WAIT_TOO_LONG_MS / 1000);
    return rc;
}

/* ---- schedules ------------------------------------------------------------------------------- */

/* Two reasons for holding a schedule are deliberate, and therefore only notes: the queue is paused,
 * or the application's code no longer declares the schedule. */
static void report_overdue(doctor_run *run, const jobq_schedule_info *schedule)
{
    const char *held = schedule->held;
    const bool is_intended =
        held && (strcmp(held, "queue_paused") == 0 || strcmp(held, "not_declared") == 0);
    int64_t stats[JOBQ_STATS];

    if (held && strcmp(held, "unreadable") == 0)
        report_finding(
            run, JOBQ_FINDING_PROBLEM, "schedules",
            "upgrade, or remove the schedule and create it again",
            "schedule \"%s\" of queue \"%s\" is damaged or was written by a later version",
            schedule->name, schedule->queue);
    else if (held)
        report_finding(run, is_intended ? JOBQ_FINDING_NOTE : JOBQ_FINDING_PROBLEM, "schedules",
                       "see \"When a schedule does not run\" in the guide to periodic jobs",
                       "schedule \"%s\" of queue \"%s\" is overdue (held: %s)", schedule->name,
                       schedule->queue, held);
    else if (read_stats(run, schedule->queue, stats) == 0 && stats[JOBQ_STAT_PAUSED])
        report_finding(run, JOBQ_FINDING_NOTE, "schedules",
                       "run \"jobqueue resume\" with the queue's name or with --all",
                       "schedule \"%s\" is overdue, because queue \"%s\" is paused", schedule->name,
                       schedule->queue);
    else
        report_finding(run, JOBQ_FINDING_PROBLEM, "schedules",
                       "start a worker for this queue; an inline worker pushes nothing while it "
                       "runs a job",
                       "schedule \"%s\" of queue \"%s\" is overdue by more than a minute",
                       schedule->name, schedule->queue);
}

static int check_schedules(doctor_run *run)
{
    const jobq_schedule_info *schedule;
    jobq_schedules *schedules;
    const int rc = jobq_queue_schedules(run->queue, /* name */ NULL, 0, &schedules);

    if (rc < 0)
        return report_error(run, "schedules", rc);
    for (size_t i = 0; (schedule = jobq_schedules_at(schedules, i)) != NULL; i++)
        if (schedule->overdue)
            report_overdue(run, schedule);
    jobq_schedules_free(schedules);
    return 0;
}

/* ---- history --------------------------------------------------------------------------------- */

static int check_history(doctor_run *run)
{
    const double hour_ms = 3600000, megabyte = 1 << 20;
    char age[AGE_SIZE];
    jobq_history history;
    int64_t now_ms = 0;
    int rc = jobq_queue_history(run->queue, /* name */ NULL, &history);

    if (rc >= 0)
        rc = jobq__store_now(run->queue->store, &now_ms);
    if (rc < 0)
        return report_error(run, "history", rc);
    if (history.jobs == 0)
        return 0;

    report_finding(run, JOBQ_FINDING_OK, "history", NULL,
                   "%" PRId64 " done job%s of the last %s, in %.1f of %.1f MB%s", history.jobs,
                   jobq__plural(history.jobs), format_age(now_ms - history.oldest_at_ms, age),
                   (double)history.bytes / megabyte, (double)history.max_bytes / megabyte,
                   history.is_limited_by_memory ? " (a tenth of maxmemory)" : "");

    /* Users expect to find yesterday's jobs, which can be up to 48 hours old. */
    if ((double)(now_ms - history.evicted_until_ms) < 48 * hour_ms)
        report_finding(run, JOBQ_FINDING_NOTE, "history",
                       history.is_limited_by_memory ? "raise Redis's maxmemory to keep more"
                                                    : "raise the option history_size to keep more",
                       "the done jobs of queue \"%s\" reach back only %s", history.evicted_queue,
                       format_age(now_ms - history.evicted_until_ms, age));
    return 0;
}

/* ---- flows ----------------------------------------------------------------------------------- */

enum { MAX_FLOW_FINDINGS = 20 };

static void report_flow(void *user_data, const jobq_finding *finding)
{
    doctor_run *run = user_data;

    if (++run->flow_findings <= MAX_FLOW_FINDINGS)
        report_finding(run, finding->severity, finding->check, finding->advice, "%s",
                       finding->text);
}

static int check_flows(doctor_run *run)
{
    const int problems = jobq_queue_check_flows(run->queue, report_flow, run);

    if (problems < 0)
        return report_error(run, "flows", problems);
    if (run->flow_findings > MAX_FLOW_FINDINGS)
        report_finding(run, problems > 0 ? JOBQ_FINDING_PROBLEM : JOBQ_FINDING_NOTE, "flows",
                       "resolve the findings above, then run doctor again",
                       "only %d of %d findings about flows are shown", MAX_FLOW_FINDINGS,
                       run->flow_findings);
    return 0;
}

/* ---- driver-specific checks ------------------------------------------------------------------ */

_Static_assert((int)JOBQ_DIAGNOSE_OK == (int)JOBQ_FINDING_OK &&
                   (int)JOBQ_DIAGNOSE_NOTE == (int)JOBQ_FINDING_NOTE &&
                   (int)JOBQ_DIAGNOSE_PROBLEM == (int)JOBQ_FINDING_PROBLEM,
               "driver severities must match the public ones");

/* Reports the driver's own findings. This also runs after a failed connection, because the driver
 * may be able to explain it. */
static int run_driver_checks(doctor_run *run)
{
    jobq_batch batch = {0};
    jobq_diagnose_params params = {.out = &batch};
    int rc = jobq__store_diagnose(run->queue->store, &params);

    for (const jobq_finding_record *finding = params.findings; finding; finding = finding->next)
        report_finding(run, (jobq_finding_severity)finding->severity, finding->check,
                       finding->advice, "%s", finding->text);
    jobq__batch_free(&batch);
    return rc;
}

/* ---- entry point ----------------------------------------------------------------------------- */

/* If the store is the target of an unfinished "jobqueue copy", only that is reported. The other
 * checks would advise resuming the store, but its jobs must not run. */
static int check_contents(doctor_run *run)
{
    int64_t unfinished_copy_at_ms = 0;
    int rc = jobq__copy_read_marker(run->queue->store, &unfinished_copy_at_ms);

    if (rc < 0)
        return report_error(run, "store", rc);
    if (unfinished_copy_at_ms) {
        report_finding(run, JOBQ_FINDING_PROBLEM, "copy",
                       "run \"jobqueue copy\" again, unless it is still running",
                       "the store is an unfinished copy, so no job runs");
        return 0;
    }

    rc = jobq_queue_paused_queues(run->queue, &run->paused_queues);
    if (rc < 0)
        return report_error(run, "paused", rc);
    rc = check_all_queues(run);
    rc = rc < 0 ? rc : check_job_pauses(run);
    rc = rc < 0 ? rc : check_worker_pauses(run);
    rc = rc < 0 ? rc : check_schedules(run);
    rc = rc < 0 ? rc : check_history(run);
    return rc < 0 ? rc : check_flows(run);
}

int jobq_queue_doctor_with_stats(jobq_queue *queue, bool hide_payloads,
                                 bool (*get_stats)(void *user_data, const char *name,
                                                   int64_t *values_out),
                                 void (*found)(void *user_data, const jobq_finding *finding),
                                 void *user_data)
{
    doctor_run run = {.queue = queue,
                      .hide_payloads = hide_payloads,
                      .on_finding = found,
                      .get_stats = get_stats,
                      .user_data = user_data};
    struct jobq_error connection_error;
    char drivers[256];
    int rc;

    jobq__error_clear();
    jobq__driver_list(drivers, sizeof(drivers));
    report_finding(&run, JOBQ_FINDING_OK, "library", NULL, "libjobqueue %s with %s", jobq_version(),
                   drivers);
    rc = check_connection(&run);
    if (rc < 0) {
        jobq__error_save(&connection_error);
        run_driver_checks(&run);
        jobq__error_restore(&connection_error);
        return rc;
    }

    check_clock(&run);
    load_workers_and_check_schema(&run);
    check_lease(&run);
    rc = run_driver_checks(&run);
    if (rc < 0)
        rc = report_error(&run, "store", rc);
    rc = rc < 0 ? rc : check_contents(&run);
    jobq_workers_free(run.workers);
    jobq_limits_free(run.paused_queues);
    if (rc == 0)
        jobq__error_clear();
    return rc < 0 ? rc : run.problems;
}

int jobq_queue_doctor(jobq_queue *queue,
                      void (*found)(void *user_data, const jobq_finding *finding), void *user_data)
{
    return jobq_queue_doctor_with_stats(queue, /* hide_payloads */ false, /* get_stats */ NULL,
                                        found, user_data);
}

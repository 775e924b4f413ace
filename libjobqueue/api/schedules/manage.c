/* SPDX-License-Identifier: MIT
 *
 * The public functions that create, control and preview schedules.
 */
#include "api/schedules/manage.h"

#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>

#include "config/settings.h"
#include "core/push/capacity.h"
#include "core/push/message.h"
#include "core/record/id.h"
#include "orchestration/schedules/change.h"
#include "util/str.h"

/* The payload is kept small because each run rewrites it with the schedule, and a worker may fire a
 * hundred schedules in one transaction. */
enum { MAX_PAYLOAD = 65536 };

/* ---- validation ------------------------------------------------------------------------------ */

static int check_name(const jobq_queue *queue, const char *name, size_t n)
{
    char printable[96];

    jobq__error_clear();
    if (!queue || !name)
        return jobq__error_set(JOBQ_EINVAL, "queue and name must not be NULL");
    if (n <= JOBQ__SCHEDULE_NAME_MAX && jobq__check_label(name, n) == 0)
        return 0;
    jobq__str_one_line(printable, sizeof(printable), name, n);
    return jobq__error_invalid("name",
                               "the name of a schedule must be 1 to %d bytes of UTF-8 without "
                               "control characters, got %zu byte%s \"%s\"",
                               JOBQ__SCHEDULE_NAME_MAX, n, jobq__plural((int64_t)n), printable);
}

static int read_timing(const jobq_conf *conf, jobq__timing_spec *spec_out)
{
    const jobq__settings *settings = conf ? &conf->s : NULL;

    if (!settings || conf->scope != JOBQ_SCOPE_SCHEDULE)
        return jobq__error_set(JOBQ_EINVAL, "a schedule needs options of the schedule scope");
    if ((settings->cron && settings->every_ms) || (!settings->cron && !settings->every_ms))
        return jobq__error_invalid(
            "cron", "a schedule needs exactly one of the options \"cron\" and \"every\"");
    if (settings->timezone && !settings->cron)
        return jobq__error_invalid("timezone", "option \"timezone\" needs option \"cron\", because "
                                               "\"every\" counts elapsed time");
    if (settings->missed == JOBQ__MISSED_ALL && settings->overlap == JOBQ__OVERLAP_SKIP)
        return jobq__error_invalid("missed", "missed=all cannot be combined with overlap=skip, "
                                             "which would skip all missed runs but one");
    *spec_out = (jobq__timing_spec){.cron = jobq__slice_text(settings->cron),
                                    .every_ms = settings->every_ms};
    if (settings->cron)
        spec_out->timezone = jobq__slice_text(settings->timezone ? settings->timezone : "UTC");
    return 0;
}

/* Rejects what is only meaningful for a single push. */
static int check_repeatable(const jobq_message *message)
{
    const jobq__settings *settings = &message->options->s;
    const struct {
        bool is_used;
        const char *what;
    } rules[] = {
        {settings->id != NULL, "an id"},
        {message->has_guard, "a guard"},
        {settings->at_ms > 0, "the option \"at\""},
        {settings->on_duplicate != JOBQ__ON_DUPLICATE_KEEP,
         "a duplicate policy other than \"keep\""},
        {(settings->expires.set && !settings->expires.relative) ||
             (settings->retry_until.set && !settings->retry_until.relative),
         "a fixed time as a deadline; give the deadline in seconds"},
    };

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(rules); i++)
        if (rules[i].is_used)
            return jobq__error_set(JOBQ_EINVAL, "the job of a schedule cannot have %s",
                                   rules[i].what);
    for (size_t i = 0; i < message->context_count; i++) {
        const jobq_slice key = message->context[i].key;

        if (jobq__slice_equal(key, jobq__slice_text(JOBQ__CONTEXT_SCHEDULE)) ||
            jobq__slice_equal(key, jobq__slice_text(JOBQ__CONTEXT_SCHEDULED_AT)))
            return jobq__error_invalid("context", "context key \"%.*s\" is set by the schedule",
                                       (int)key.n, (const char *)key.p);
    }
    return 0;
}

/* overlap=skip gives all jobs of the schedule the same unique key. */
static int prevent_overlap(jobq_slice name, jobq_message *message, jobq_push *job)
{
    char key[sizeof("schedule:") + JOBQ__SCHEDULE_NAME_MAX];
    const int n = snprintf(key, sizeof(key), "schedule:%.*s", (int)name.n, (const char *)name.p);

    if (job->unique.p)
        return jobq__error_invalid("overlap", "overlap=skip cannot be combined with a unique key, "
                                              "which already prevents overlapping jobs");
    jobq__batch_reset(&message->scratch);
    job->unique = jobq_batch_copy(&message->scratch, key, (size_t)n);
    return job->unique.p ? 0 : jobq__error_nomem();
}

/* Validates and encodes the job that each run will push. It has no id, because each run gets
 * one. */
static int prepare_job(const jobq_queue *queue, jobq_message *message, jobq_push *job)
{
    int rc = check_repeatable(message);

    rc = rc ? rc
            : jobq__message_prepare(message, jobq_queue_default(queue), queue->conf->s.max_payload,
                                    job);
    if (rc < 0)
        return rc;
    if (job->body.n > MAX_PAYLOAD)
        return jobq__error_set_subject(JOBQ_EPAYLOAD, "payload", strlen("payload"),
                                       "the payload has %zu bytes, a schedule allows %d",
                                       job->body.n, MAX_PAYLOAD);
    job->id = jobq__slice(NULL, 0);
    return 0;
}

int jobq__schedule_prepare(const jobq_queue *queue, jobq_slice name, jobq_message *message,
                           const jobq_conf *conf, jobq__schedule *schedule_out)
{
    jobq__schedule schedule = {.name = name};
    jobq__timing timing;
    int rc = check_name(queue, name.p, name.n);

    if (rc < 0)
        return rc;
    rc = read_timing(conf, &schedule.timing);
    if (rc < 0)
        return rc;

    /* The timing is loaded only to validate the cron expression and the time zone. */
    rc = jobq__timing_load(&schedule.timing, &timing);
    if (rc < 0)
        return rc;
    jobq__timing_free(&timing);
    if (!message)
        return jobq__error_set(JOBQ_EINVAL, "message must not be NULL");

    schedule.missed = (uint8_t)conf->s.missed;
    schedule.overlap = (uint8_t)conf->s.overlap;

    /* Those of the schedule's options that a push also accepts apply to its job. */
    rc = jobq__conf_merge_shared(message->options, conf);
    rc = rc ? rc : prepare_job(queue, message, &schedule.job);
    if (rc == 0 && schedule.overlap == JOBQ__OVERLAP_SKIP)
        rc = prevent_overlap(name, message, &schedule.job);
    if (rc == 0)
        *schedule_out = schedule;
    return rc;
}

/* ---- changes --------------------------------------------------------------------------------- */

int jobq_queue_schedule(jobq_queue *queue, const char *name, size_t n, jobq_message *message,
                        const jobq_conf *conf)
{
    jobq__schedule schedule;
    const int rc = jobq__schedule_prepare(queue, jobq__slice(name, n), message, conf, &schedule);

    return rc ? rc : jobq__count_if_failed(queue, jobq__schedule_store(queue->store, &schedule));
}

static int set_paused(jobq_queue *queue, const char *name, size_t n, bool paused)
{
    const int rc = check_name(queue, name, n);

    if (rc < 0)
        return rc;
    return jobq__count_if_failed(
        queue, jobq__schedule_set_paused(queue->store, jobq__slice(name, n), paused));
}

int jobq_queue_pause_schedule(jobq_queue *queue, const char *name, size_t n)
{
    return set_paused(queue, name, n, /* paused */ true);
}

int jobq_queue_resume_schedule(jobq_queue *queue, const char *name, size_t n)
{
    return set_paused(queue, name, n, /* paused */ false);
}

int jobq_queue_remove_schedule(jobq_queue *queue, const char *name, size_t n)
{
    const int rc = check_name(queue, name, n);

    return rc ? rc
              : jobq__count_if_failed(queue,
                                      jobq__schedule_remove(queue->store, jobq__slice(name, n)));
}

/* The strings in *schedule_out point into queue->batch, which the next call on `queue` reuses. */
static int find_schedule(jobq_queue *queue, const char *name, size_t n,
                         jobq__schedule *schedule_out)
{
    const int rc = check_name(queue, name, n);

    if (rc < 0)
        return rc;
    jobq__batch_reset(&queue->batch);
    return jobq__count_if_failed(queue, jobq__schedule_find(queue->store, jobq__slice(name, n),
                                                            &queue->batch, schedule_out));
}

/* Pushes the job, and returns JOBQ_PUSH_* or an error code. `id_out` receives its id, or that of
 * the job which already holds its unique key. */
static int push_now(jobq_queue *queue, jobq_push *job, char *id_out)
{
    jobq__full_queue full = {0};
    const int rc = jobq__count_if_failed(queue, jobq__store_push(queue->store, job, 1));

    if (rc < 0)
        return rc;
    if (job->result == JOBQ_EEXISTS && job->dedup_ms > 0) /* an earlier call has pushed it */
        job->result = JOBQ_PUSH_STORED;
    if (job->result == JOBQ_EFULL)
        return jobq__capacity_error(queue, job->queue, &full);
    if (job->result < 0)
        return jobq__error_set(job->result, "the store rejected the job of the schedule");
    if (job->result == JOBQ_PUSH_STORED)
        snprintf(id_out, JOBQ_ID_SIZE, "%.*s", (int)job->id.n, (const char *)job->id.p);
    else
        snprintf(id_out, JOBQ_ID_SIZE, "%s", job->key_owner);
    return job->result;
}

int jobq_queue_run_schedule(jobq_queue *queue, const char *name, size_t n, char *id_out)
{
    return jobq_queue_run_schedule_once(queue, name, n, /* key */ NULL, id_out);
}

int jobq_queue_run_schedule_once(jobq_queue *queue, const char *name, size_t n, const char *key,
                                 char *id_out)
{
    char id[JOBQ__UUID_SIZE];
    jobq__schedule schedule = {0};
    jobq__txn allocator; /* only provides the job's memory, and is never committed */
    jobq_push job;
    int64_t now_ms = 0;
    int rc = find_schedule(queue, name, n, &schedule);

    rc = rc ? rc : jobq__count_if_failed(queue, jobq__store_now(queue->store, &now_ms));
    if (rc < 0)
        return rc;
    jobq__txn_init(&allocator, queue->store, schedule.job.queue);
    schedule.job.dedup_ms = key ? queue->conf->s.idempotent_for_ms : 0;
    job = jobq__schedule_job(&allocator, &schedule, now_ms);
    if (key) {
        jobq__id_for_key(job.queue, schedule.name, key, id);
        job.id = jobq__slice_text(id);
        job.fresh_id = false;
    }
    rc = allocator.error ? allocator.error : push_now(queue, &job, id_out);
    jobq__txn_free(&allocator);
    return rc;
}

/* ---- previews -------------------------------------------------------------------------------- */

/* Writes up to `count` run times after `from_ms`, or starting with it if `includes_from` is set.
 * Returns their number or an error code. The time JOBQ__NEVER_MS means that no run follows. */
static int list_runs(const jobq__timing_spec *spec, int64_t from_ms, bool includes_from,
                     int64_t count, int64_t *runs_out)
{
    jobq__timing timing;
    int listed = 0, rc;

    if (count < 1 || count > JOBQ_SCHEDULE_MAX_RUNS)
        return jobq__error_invalid("count", "count must be an integer from 1 to %d, got %lld",
                                   JOBQ_SCHEDULE_MAX_RUNS, (long long)count);
    rc = jobq__timing_load(spec, &timing);
    if (rc < 0)
        return rc;
    for (int64_t run_ms = includes_from ? from_ms : jobq__timing_next(&timing, from_ms);
         listed < count && run_ms < JOBQ__NEVER_MS; run_ms = jobq__timing_next(&timing, run_ms))
        runs_out[listed++] = run_ms;
    jobq__timing_free(&timing);
    return listed;
}

int jobq_queue_next_runs(jobq_queue *queue, const char *name, size_t n, int64_t count,
                         int64_t *runs_out)
{
    jobq__schedule schedule = {0};
    const int rc = find_schedule(queue, name, n, &schedule);

    if (rc < 0)
        return rc;
    return list_runs(&schedule.timing, schedule.is_paused ? JOBQ__NEVER_MS : schedule.next_ms,
                     /* includes_from */ true, count, runs_out);
}

int jobq_schedule_preview(const jobq_conf *conf, int64_t after_ms, int64_t count, int64_t *runs_out)
{
    jobq__timing_spec spec = {0};
    int rc;

    jobq__error_clear();
    if (after_ms < 0 || after_ms > JOBQ__NEVER_MS)
        return jobq__error_invalid("after", "after must be a time in the years 1970 to 9999");
    rc = read_timing(conf, &spec);
    return rc ? rc : list_runs(&spec, after_ms, /* includes_from */ false, count, runs_out);
}

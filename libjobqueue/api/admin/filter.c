/* SPDX-License-Identifier: MIT
 *
 * Tests whether a job matches a filter.
 */
#include "api/admin/filter.h"

#include <string.h>

#include "api/admin/search.h"
#include "config/clean.h"
#include "core/job/id.h"
#include "core/job/info.h"
#include "payload/arguments.h"

bool jobq__filter_selects_retries(const jobq_filter *f)
{
    return f->state && strcmp(f->state, "retrying") == 0;
}

bool jobq__filter_tests_jobs(const jobq_filter *f)
{
    return f->name || f->tag || f->arg || f->group || f->key || f->search || f->older_than_ms ||
           f->newer_than_ms || f->before_ms || f->since_ms || f->worker || f->larger_than ||
           jobq__filter_selects_retries(f);
}

static bool has_name(const jobq_info *job, const char *name)
{
    const char *own = jobq_info_text(job, JOBQ_INFO_NAME, NULL);

    return own && (strcmp(own, name) == 0 || strcmp(jobq_display_name(own), name) == 0);
}

static bool has_tag(const jobq_info *job, const char *given)
{
    char cleaned[JOBQ__TAG_MAX_BYTES];
    const jobq_slice tag = jobq__clean_tag(jobq__slice_text(given), cleaned);
    const char *own;
    size_t n;

    for (size_t i = 0; (own = jobq_info_tag(job, i, &n)) != NULL; i++)
        if (jobq__slice_equal(jobq__slice(own, n), tag))
            return true;
    return false;
}

static bool has_worker(const jobq_info *job, const char *worker)
{
    const char *holder = jobq_info_text(job, JOBQ_INFO_RESERVED_BY, NULL);
    jobq_attempt attempt;

    for (size_t i = 0; jobq_info_attempt(job, i, &attempt); i++)
        if (attempt.worker && jobq__id_matches_worker(attempt.worker, worker))
            return true;
    return holder && jobq__id_matches_worker(holder, worker);
}

static bool has_failure_key(const jobq_info *job, const char *key)
{
    char own[JOBQ_FAILURE_KEY_SIZE];

    jobq_info_failure_key(job, own);
    return strcmp(own, key) == 0;
}

/* Whether the job waits to retry one of its steps. Such a failure does not count in the job's
 * `failures`, so it is recognized indirectly: the job has an error, and was suspended (delayed) for
 * the step's backoff.
 *
 * If the handler has ever called release(), the delay may be due to that, and the result is
 * false. */
static bool waits_for_step_retry(const jobq_record *job)
{
    return job->state == JOBQ_DELAYED && job->error.p && job->counters.suspensions > 0 &&
           job->counters.releases == 0;
}

/* Whether a waiting job waits because an attempt has failed. Stores count such jobs by the same
 * condition (jobq_counts.retrying). */
static bool is_retrying(const jobq_record *job)
{
    const jobq_counters *counters = &job->counters;

    if (job->awaited.p) /* it sleeps, or waits for a signal or for child jobs */
        return false;
    if (counters->failures > 0 || counters->crashes > 0)
        return true;
    return waits_for_step_retry(job);
}

bool jobq_info_is_retrying(const jobq_info *job)
{
    return (JOBQ_STATE_BIT(job->record->state) & JOBQ__ANY_WAITING) && is_retrying(job->record);
}

/* Tests the cutoff, `older_than` and `newer_than`. A job's age is the time from its push, or for a
 * dead job from its death, to the cutoff. */
static bool matches_age(const jobq__selection *s, const jobq_info *job)
{
    const jobq_filter *f = &s->filter;
    const int64_t pushed_ms = job->record->enqueued_at_ms;
    const int64_t age_from_ms =
        job->record->state == JOBQ_DEAD ? job->record->died_at_ms : pushed_ms;
    /* "Retry all dead jobs" must skip a job that dies during the action, but "delete all jobs" must
     * include it. */
    const int64_t selectable_from_ms = s->states == JOBQ__ONLY_DEAD ? age_from_ms : pushed_ms;

    return selectable_from_ms <= s->until_ms &&
           (!f->older_than_ms || age_from_ms <= s->until_ms - f->older_than_ms) &&
           (!f->newer_than_ms || age_from_ms > s->until_ms - f->newer_than_ms);
}

static bool matches_fields(const jobq__selection *s, const jobq_info *job)
{
    const jobq_filter *f = &s->filter;

    if (f->larger_than && jobq_info_number(job, JOBQ_INFO_PAYLOAD_SIZE) <= f->larger_than)
        return false;
    if (f->name && !has_name(job, f->name))
        return false;
    if (f->group && !jobq__slice_equal(job->group, jobq__slice_text(f->group)))
        return false;
    if (f->tag && !has_tag(job, f->tag))
        return false;
    return !f->arg || jobq__info_has_argument(job, f->arg);
}

static bool matches_period(const jobq_filter *f, const jobq_record *job)
{
    const int64_t at_ms = job->state == JOBQ_DEAD ? job->died_at_ms : job->enqueued_at_ms;

    return (!f->before_ms || at_ms < f->before_ms) && (!f->since_ms || at_ms >= f->since_ms);
}

static bool matches_attempts(const jobq_filter *f, const jobq_info *job)
{
    if (f->key && !has_failure_key(job, f->key))
        return false;
    return !f->worker || has_worker(job, f->worker);
}

/* Returns 1, 0 or an error code. */
static int matches_search(const jobq__selection *s, const jobq_info *job, jobq__store *store)
{
    if (s->filter.matches_short_ids && jobq__id_is_short_for(s->filter.search, job->record->id.p))
        return 1;
    return jobq__job_contains(job, &s->filter, store);
}

int jobq__selection_matches(const jobq__selection *s, const jobq_info *job, jobq__store *store)
{
    if (s->custom_test)
        return s->custom_test(s->context, job);
    if (s->until_ms && !matches_age(s, job))
        return 0;
    if (!matches_period(&s->filter, job->record))
        return 0;
    if (jobq__filter_selects_retries(&s->filter) && !is_retrying(job->record))
        return 0;
    if (!matches_fields(s, job) || !matches_attempts(&s->filter, job))
        return 0;
    return s->filter.search ? matches_search(s, job, store) : 1;
}

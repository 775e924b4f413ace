/* SPDX-License-Identifier: MIT
 *
 * Validates a filter, and tests whether a job matches it. CONTRIBUTING.md lists the steps for
 * adding a field.
 */
#include "api/inspect/filter.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <jobqueue/filter.h>
#include <jobqueue/sys/array.h>

#include "api/inspect/search.h"
#include "config/clean.h"
#include "core/record/id.h"
#include "core/record/info.h"
#include "core/retry/retry.h"
#include "orchestration/steps/record.h"
#include "payload/arguments.h"
#include "util/error.h"
#include "util/hash.h"
#include "util/str.h"

enum { MAX_SEARCH_BYTES = 256 };

/* ---- failure keys ---------------------------------------------------------------------------- */

/* A key must not depend on the locale. */

/* Includes the NUL byte, which separates the string from the next one. */
static uint64_t hash_string(uint64_t hash, const char *string)
{
    return string ? jobq__hash64(hash, string, strlen(string) + 1) : jobq__hash64(hash, "", 1);
}

/* The hyphen keeps a UUID in one word. */
static bool is_word_character(char c)
{
    return c == '-' || jobq__is_digit(c) || (jobq__to_lower(c) >= 'a' && jobq__to_lower(c) <= 'z');
}

/* Whether a status code may follow this word, as in "HTTP 404". Case is ignored. */
static bool introduces_status(const char *word, size_t n)
{
    static const char *const words[] = {"http", "status", "code", "error"};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(words); i++)
        if (strlen(words[i]) == n && jobq__str_icontains(word, n, words[i]))
            return true;
    return false;
}

/* Whether the word has three digits, and is not part of a URL or a version number. It must not be
 * the first word of its message, because the character before it is read. */
static bool looks_like_status(const char *word, size_t n)
{
    return n == 3 && strspn(word, "0123456789") == n && word[-1] != '/' && word[-1] != '.';
}

/* Hashes an error message, with "0" in place of each word that contains a digit. "User 17 not
 * found" and "User 42 not found" therefore have the same hash. Status codes are kept, so "HTTP 404"
 * and "HTTP 500" differ. */
static uint64_t hash_message(uint64_t hash, const char *message)
{
    bool expects_status = false; /* stays set across the version in "HTTP/1.1 404" */

    while (*message) {
        bool is_variable = false;
        size_t n = 0;

        for (; is_word_character(message[n]); n++)
            is_variable |= jobq__is_digit(message[n]);
        if (expects_status && looks_like_status(message, n))
            is_variable = false;
        if (n > 0 && !is_variable)
            expects_status = introduces_status(message, n);
        if (n == 0) /* a character between words */
            n = 1;
        hash = is_variable ? jobq__hash64(hash, "0", 1) : jobq__hash64(hash, message, n);
        message += n;
    }
    return hash;
}

void jobq_info_failure_key(const jobq_info *job, char key_out[JOBQ_FAILURE_KEY_SIZE])
{
    const char *name = jobq_display_name(jobq_info_text(job, JOBQ_INFO_NAME, NULL));
    const char *class_name, *message;
    uint64_t hash = hash_string(JOBQ__HASH64_START, name);

    if (jobq_info_error(job, &class_name, &message, NULL, NULL))
        hash = hash_message(hash_string(hash, class_name), message ? message : "");
    else
        hash = hash_string(hash, jobq_info_text(job, JOBQ_INFO_REASON, NULL));
    snprintf(key_out, JOBQ_FAILURE_KEY_SIZE, "%016" PRIx64, hash);
}

/* ---- parsing --------------------------------------------------------------------------------- */

/* "any" gives 0, which selects all reasons. */
static int parse_reason(const char *name, uint8_t *reason_out)
{
    int reason = jobq__reason_parse(name);

    if (!reason && strcmp(name, "any") != 0)
        return jobq__error_invalid(
            "reason",
            "reason must be attempts_exhausted, timed_out, crashed, deadline_passed, expired, "
            "undecodable, unknown_name, unsupported_version, failed_by_handler, not_retryable, "
            "cancelled, released_too_often, undo_failed or any, got \"%.64s\"",
            name);
    *reason_out = (uint8_t)reason;
    return 0;
}

/* "retrying" is not a stored state. It selects all waiting jobs, each of which is then tested. */
static int parse_states(const char *name, unsigned *states_out)
{
    jobq_state state;

    if (strcmp(name, "any") == 0)
        *states_out = JOBQ_ANY_STATE;
    else if (strcmp(name, "waiting") == 0 || strcmp(name, "retrying") == 0)
        *states_out = JOBQ__ANY_WAITING;
    else if (jobq_state_parse(name, &state) == 0)
        *states_out = JOBQ_STATE_BIT(state);
    else
        return jobq__error_invalid("state",
                                   "state must be ready, delayed, blocked, running, done, dead, "
                                   "waiting, retrying or any, got \"%.64s\"",
                                   name);
    return 0;
}

static int check_numbers(const jobq_filter *f)
{
    const char *age_field = f->older_than_ms < 0 ? "older_than" : "newer_than";

    if (f->older_than_ms < 0 || f->newer_than_ms < 0)
        return jobq__error_invalid(age_field, "%s must be 0 or more seconds", age_field);
    if (f->larger_than < 0)
        return jobq__error_invalid(
            "larger_than", "larger_than must be 0 or more bytes, got %" PRId64, f->larger_than);
    return 0;
}

/* An empty string is usually a variable that was not set, and must not select every job. */
static int check_not_empty(const char *field_name, const char *value)
{
    return value && !*value ? jobq__error_invalid(field_name, "%s must not be empty", field_name)
                            : 0;
}

static int check_strings(const jobq_filter *f)
{
    if (f->search && (!*f->search || strlen(f->search) > MAX_SEARCH_BYTES))
        return jobq__error_invalid("search", "search must have 1 to %d bytes, got %zu",
                                   MAX_SEARCH_BYTES, strlen(f->search));
    if (check_not_empty("tag", f->tag) < 0 || check_not_empty("worker", f->worker) < 0)
        return JOBQ_EINVAL;
    if (f->arg && jobq__check_argument_selector(f->arg) < 0)
        return JOBQ_EINVAL;
    if (f->signal && jobq__step_check_name("signal", f->signal) < 0)
        return jobq__error_invalid("signal",
                                   "signal must be \"*\" or a name of 1 to %d bytes of UTF-8 "
                                   "without control characters, got \"%.200s\"",
                                   JOBQ__STEP_NAME_MAX, f->signal);
    if (f->group && jobq__check_group(f->group, strlen(f->group)) < 0)
        return jobq__error_invalid("group", "group must be " JOBQ__GROUP_FORMAT ", got \"%.140s\"",
                                   f->group);
    if (f->queue && jobq__check_queue(f->queue, strlen(f->queue)) < 0)
        return JOBQ_EINVAL;
    return f->name ? jobq__check_name(f->name, strlen(f->name)) : 0;
}

/* Narrows the selection to dead jobs, because only those have a `reason` and a `key`. Cancelled
 * jobs are dead too, but are left out unless the reason is "cancelled" or "any". */
static int restrict_to_dead(jobq__selection *s)
{
    const jobq_filter *f = &s->filter;
    const char *field_name = f->key ? "key" : "reason";

    if (!(s->states & JOBQ__ONLY_DEAD))
        return jobq__error_invalid(field_name, "%s applies only to dead jobs", field_name);
    s->states = JOBQ__ONLY_DEAD;
    s->reason = JOBQ_REASON_ANY_FAILURE;
    return f->reason ? parse_reason(f->reason, &s->reason) : 0;
}

int jobq__selection_parse(const jobq_filter *filter, unsigned default_states, jobq__selection *out)
{
    const jobq_filter *f = &out->filter;

    jobq__error_clear();
    *out = (jobq__selection){.states = default_states};
    if (filter && filter->size != sizeof(*f))
        return jobq__error_set(JOBQ_EINVAL,
                               "filter: size must be sizeof(jobq_filter) = %zu, got %zu",
                               sizeof(*f), filter->size);
    if (filter)
        out->filter = *filter;
    if (check_numbers(f) < 0 || check_strings(f) < 0 ||
        (f->state && parse_states(f->state, &out->states) < 0))
        return JOBQ_EINVAL;
    if ((f->reason || f->key || out->states == JOBQ__ONLY_DEAD) && restrict_to_dead(out) < 0)
        return JOBQ_EINVAL;
    if (f->signal) /* a suspended job is delayed */
        out->states &= JOBQ__ONLY_DELAYED;
    return 0;
}

/* ---- what a filter needs --------------------------------------------------------------------- */

bool jobq__filter_selects_retries(const jobq_filter *f)
{
    return f->state && strcmp(f->state, "retrying") == 0;
}

bool jobq__filter_tests_jobs(const jobq_filter *f)
{
    return f->name || f->tag || f->arg || f->group || f->key || f->search || f->older_than_ms ||
           f->newer_than_ms || f->before_ms || f->since_ms || f->worker || f->larger_than ||
           f->signal || jobq__filter_selects_retries(f);
}

bool jobq__filter_tests_details(const jobq_filter *f)
{
    return f->tag || f->arg || f->key || f->search || f->worker || f->larger_than || f->signal ||
           jobq__filter_selects_retries(f);
}

/* ---- testing a job --------------------------------------------------------------------------- */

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
    if (s->includes && !s->includes(s->includes_data, job->record->id.p))
        return 0;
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

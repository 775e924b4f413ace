/* SPDX-License-Identifier: MIT
 *
 * Expands a short job name (jobqueue/sys/short_names.h). The stores have no index of names, so this
 * collects candidates from workers, jobs, metrics, pauses and limits. It stops early if the given
 * name turns out to be a full name.
 */
#include <jobqueue/limits.h>
#include <jobqueue/sys/array.h>
#include <jobqueue/sys/short_names.h>
#include <string.h>

#include "api/inspect/scan.h"
#include "config/validate.h"
#include "util/error.h"
#include "util/str.h"

enum { SAMPLE_SIZE = 1000, MAX_CANDIDATES = 8, DAY_MINUTES = 24 * 60 };

typedef struct {
    jobq_queue *handle;
    jobq_name_lookup lookup;
    bool is_exact;         /* the given name has turned out to be a full name */
    bool has_skipped_jobs; /* read_jobs has reached its limit */
    char candidates[MAX_CANDIDATES][JOBQ_JOB_NAME_SIZE];
    size_t count;
} name_search;

/* Returns the part after the last dot or backslash, without a prefix such as "laravel:". */
static const char *short_name(const char *name)
{
    name = jobq_display_name(name);
    for (const char *separator; (separator = strpbrk(name, ".\\")) != NULL;)
        name = separator + 1;
    return name;
}

/* Adds a full name, which may be NULL, to the candidates if its short form is the given name. */
static void add_if_matching(name_search *search, const char *name)
{
    if (!name || strcmp(short_name(name), search->lookup.name) != 0)
        return;
    name = jobq_display_name(name);
    search->is_exact |= strcmp(name, search->lookup.name) == 0;
    for (size_t i = 0; i < search->count; i++)
        if (strcmp(search->candidates[i], name) == 0)
            return;
    if (search->count < MAX_CANDIDATES)
        jobq__format(search->candidates[search->count++], JOBQ_JOB_NAME_SIZE, "%s", name);
}

/* ---- sources of names ------------------------------------------------------------------------ */

/* Workers list their handlers as "NAME@VERSION". */
static int read_handlers(name_search *search)
{
    jobq_workers *workers = NULL;
    const int rc = jobq_queue_workers(search->handle, &workers);
    char name[JOBQ_JOB_NAME_SIZE];

    for (size_t i = 0; i < jobq_workers_count(workers); i++)
        for (const char *const *handler = jobq_workers_get(workers, i)->handlers; *handler;
             handler++) {
            const char *version = strrchr(*handler, '@');

            jobq__format(name, sizeof(name), "%.*s", version ? (int)(version - *handler) : 0,
                         *handler);
            add_if_matching(search, name);
        }
    jobq_workers_free(workers);
    return rc;
}

static int read_metrics(name_search *search)
{
    jobq_name_metrics *list;
    size_t count;
    int64_t span_ms;
    const int rc =
        jobq_queue_name_metrics(search->handle, NULL, DAY_MINUTES, &list, &count, &span_ms);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count; i++)
        add_if_matching(search, list[i].name);
    jobq_name_metrics_free(list);
    return 0;
}

/* Reads the job names to which pauses or limits apply. Both are listed as jobq_limits. */
static int read_rules(name_search *search,
                      int (*list)(jobq_queue *, const char *, size_t, jobq_limits **))
{
    const char *queue = search->lookup.queue;
    jobq_limits *rules = NULL;
    const int rc = list(search->handle, queue, queue ? strlen(queue) : 0, &rules);

    for (size_t i = 0; i < jobq_limits_count(rules); i++)
        add_if_matching(search, jobq_limits_get(rules, i)->name);
    jobq_limits_free(rules);
    return rc;
}

static int read_pauses(name_search *search)
{
    return read_rules(search, jobq_queue_pauses);
}

static int read_limits(name_search *search)
{
    return read_rules(search, jobq_queue_limits);
}

/* Reads the names of up to `limit` jobs from each of the store's lists. There is a list for each
 * state and queue, except that the done jobs of all queues count as one, and so do the dead
 * jobs. */
static int read_jobs(name_search *search, int64_t limit)
{
    const jobq__selection selection = {
        .filter.queue = search->lookup.queue, .states = JOBQ_ANY_STATE, .needs_only_ids = true};
    const jobq_scan_options options = {.budget_ms = search->lookup.budget_ms};
    /* "STATE,QUEUE" of this job and of the previous one. A change restarts the count. */
    char list[JOBQ_SCAN_QUEUE_SIZE + 2], previous[sizeof(list)] = "";
    const jobq_info *job;
    int64_t count = 0;
    jobq_scan *scan;
    const int rc =
        jobq__scan_open(search->handle, &selection, &options, /* is_for_action */ true, &scan);

    if (rc < 0)
        return rc;
    while (!search->is_exact && (job = jobq_scan_next(scan)) != NULL) {
        const int state = (int)jobq_info_number(job, JOBQ_INFO_STATE);
        const bool is_finished = state == JOBQ_DONE || state == JOBQ_DEAD;

        add_if_matching(search, jobq_info_text(job, JOBQ_INFO_NAME, NULL));
        jobq__format(list, sizeof(list), "%d,%s", state,
                     is_finished ? "" : jobq_info_text(job, JOBQ_INFO_QUEUE, NULL));
        count = strcmp(list, previous) == 0 ? count + 1 : 1;
        memcpy(previous, list, sizeof(list));
        if (count >= limit) {
            search->has_skipped_jobs = true;
            jobq_scan_skip_queue(scan);
        }
    }
    return jobq_scan_finish(scan, NULL);
}

static int read_first_jobs(name_search *search)
{
    return read_jobs(search, SAMPLE_SIZE);
}

/* Reads all jobs if the sample was incomplete and nothing has matched. It also does so for an
 * action such as deleting, which cannot be taken back and must not overlook a job with exactly this
 * name. */
static int read_all_jobs_if_needed(name_search *search)
{
    const bool is_needed = search->count == 0 || search->lookup.use == JOBQ_NAME_FOR_ACTION;

    return search->has_skipped_jobs && is_needed ? read_jobs(search, INT64_MAX) : 0;
}

static int read_sources(name_search *search)
{
    static int (*const sources[])(name_search *) = {read_handlers, read_first_jobs,
                                                    read_metrics,  read_pauses,
                                                    read_limits,   read_all_jobs_if_needed};
    int rc = 0;

    /* Only a paused name can be resumed, and only an existing limit removed. */
    if (search->lookup.use == JOBQ_NAME_FOR_RESUME)
        return read_pauses(search);
    if (search->lookup.use == JOBQ_NAME_FOR_LIMIT_REMOVAL)
        return read_limits(search);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(sources) && rc >= 0 && !search->is_exact; i++)
        rc = sources[i](search);
    return rc;
}

/* ---- resolving ------------------------------------------------------------------------------- */

static const char *candidate_at(void *context, size_t i)
{
    const name_search *search = context;

    return i < search->count ? search->candidates[i] : NULL;
}

int jobq_queue_resolve_name(jobq_queue *queue, const jobq_name_lookup *lookup,
                            char name_out[JOBQ_JOB_NAME_SIZE])
{
    name_search search = {.handle = queue, .lookup = *lookup};
    const char *name = lookup->name;
    char choices[3 * JOBQ_JOB_NAME_SIZE];
    int rc;

    jobq__error_clear();
    if (strcmp(short_name(name), name) != 0) /* it has a namespace or prefix already */
        return 0;
    if (jobq__check_name(name, strlen(name)) < 0 ||
        (lookup->queue && jobq__check_queue(lookup->queue, strlen(lookup->queue)) < 0))
        return JOBQ_EINVAL;

    rc = read_sources(&search);
    if (rc < 0)
        return rc;
    /* A new pause or limit with a misspelt name would silently have no effect. */
    if (search.count == 0 && lookup->use == JOBQ_NAME_FOR_NEW_RULE)
        return jobq__error_set(
            JOBQ_ENOTFOUND,
            "found no job with the name or short name \"%s\"; check the queue and the spelling, "
            "or give the full name; if this is the full name, add --exact-name (in the HTTP "
            "API, exact_name=true)",
            name);
    if (search.count == 0 || search.is_exact)
        return 0;
    if (search.count > 1) {
        jobq__str_list(choices, sizeof(choices), candidate_at, &search);
        return jobq__error_invalid("name", "the job name \"%s\" is ambiguous; use one of %s", name,
                                   choices);
    }
    memcpy(name_out, search.candidates[0], JOBQ_JOB_NAME_SIZE);
    return 1;
}

/* SPDX-License-Identifier: MIT
 *
 * The filter and the scan of a request.
 */
#include "server/routes/scan.h"

#include <string.h>

#include "server/cache/sampler.h"
#include "util/duration.h"
#include "util/str.h"

/* The lookup may scan jobs. It gets more time for an action than for a list, which clients request
 * repeatedly. */
int jobq__api_resolve_name(jobq__request *request, const char *queue, jobq_name_use use,
                           const char **name)
{
    enum { ACTION_BUDGET_MS = 1000 };
    const jobq_name_lookup lookup = {.name = *name,
                                     .queue = queue,
                                     .use = use,
                                     .budget_ms = use == JOBQ_NAME_FOR_LIST ? JOBQ__API_BUDGET_MS
                                                                            : ACTION_BUDGET_MS};
    bool is_exact = false;
    const int rc = jobq__request_bool(request, "exact_name", &is_exact);
    int resolved;

    if (rc < 0 || is_exact || !*name)
        return rc;
    resolved = jobq_queue_resolve_name(request->queue, &lookup, request->job_name);
    if (resolved < 0)
        return jobq__request_fail_library(request, resolved);
    if (resolved)
        *name = request->job_name;
    return 0;
}

/* Reads an optional parameter that is either a duration of at least `min_ms` or a time. */
static int parse_age(jobq__request *request, const char *name, int64_t min_ms, int64_t *duration_ms,
                     int64_t *time_ms)
{
    const char *text = jobq__request_string(request, name);
    double seconds;

    if (!text || jobq_time_parse(text, strlen(text), time_ms))
        return 0;
    if (jobq__duration_parse(text, strlen(text), /* unit_s */ 1, &seconds))
        return jobq__request_duration(request, name, min_ms, duration_ms);
    return jobq__request_fail(request, 400, "invalid_argument",
                              "parameter \"%s\" must be a number of seconds, " JOBQ__DURATION_FORMAT
                              ", or " JOBQ__TIME_FORMAT ", got \"%.100s\"",
                              name, text);
}

int jobq__api_parse_filter(jobq__request *request, jobq_filter *filter_out)
{
    const char *size = jobq__request_string(request, "larger_than");
    int64_t older_than_ms = 0, newer_than_ms = 0, before_ms = 0, since_ms = 0;

    if (parse_age(request, "older_than", /* min_ms */ 0, &older_than_ms, &before_ms) < 0 ||
        parse_age(request, "newer_than", /* min_ms */ 1, &newer_than_ms, &since_ms) < 0)
        return JOBQ_EINVAL;

    *filter_out = (jobq_filter){.size = sizeof(jobq_filter),
                                .queue = jobq__request_string(request, "queue"),
                                .state = jobq__request_string(request, "state"),
                                .name = jobq__request_string(request, "name"),
                                .tag = jobq__request_string(request, "tag"),
                                .arg = jobq__request_string(request, "arg"),
                                .group = jobq__request_string(request, "group"),
                                .reason = jobq__request_string(request, "reason"),
                                .key = jobq__request_string(request, "key"),
                                .search = jobq__request_string(request, "search"),
                                .worker = jobq__request_string(request, "worker"),
                                .signal = jobq__request_string(request, "signal"),
                                .older_than_ms = older_than_ms,
                                .newer_than_ms = newer_than_ms,
                                .before_ms = before_ms,
                                .since_ms = since_ms,
                                .matches_short_ids = true};
    if (size && !jobq__str_size(size, strlen(size), &filter_out->larger_than))
        return jobq__request_fail(
            request, 400, "invalid_argument",
            "parameter \"larger_than\" must be " JOBQ__SIZE_FORMAT ", got \"%.100s\"", size);
    if (jobq__api_check_arg(request, filter_out->arg) < 0)
        return JOBQ_EINVAL;
    /* Exclude hidden payloads from the search, or a user could learn their contents by guessing. */
    filter_out->hide_payloads = filter_out->search && request->server->options.hide_payloads;
    return 0;
}

int jobq__api_parse_and_resolve_filter(jobq__request *request, jobq_filter *filter_out)
{
    if (jobq__api_parse_filter(request, filter_out) < 0)
        return JOBQ_EINVAL;
    return jobq__api_resolve_name(request, filter_out->queue, JOBQ_NAME_FOR_LIST,
                                  &filter_out->name);
}

jobq_scan_options jobq__api_scan_options(const jobq__request *request, size_t expected)
{
    return (jobq_scan_options){.after = jobq__request_string(request, "after"),
                               .expected = expected,
                               .budget_ms = JOBQ__API_BUDGET_MS,
                               .prefers_summaries = true,
                               .omits_payloads = true};
}

/* Replaces `name` with the next queue in alphabetical order that may have jobs in `state`. With
 * `wants_retries`, it ignores `state` and looks for jobs that wait for a retry. Returns false if
 * there is no such queue. */
static bool move_to_next_queue(void *sampler, jobq_state state, bool wants_retries,
                               char name[JOBQ_SCAN_QUEUE_SIZE])
{
    const jobq__snapshot *snapshot = jobq__sampler_lock_nowait(sampler);
    bool found = false;

    for (size_t i = 0; i < snapshot->count && !found; i++) {
        const jobq__queue_sample *queue = snapshot->queues[i];
        const bool may_have_jobs =
            wants_retries ? !queue->has_stats || queue->health.stats[JOBQ_STAT_RETRYING] > 0
                          : jobq__sample_may_have_jobs(queue, state);

        found = may_have_jobs && strcmp(queue->name, name) > 0;
        if (found)
            snprintf(name, JOBQ_SCAN_QUEUE_SIZE, "%s", queue->name);
    }
    jobq__sampler_unlock(sampler);
    return found;
}

static bool move_to_next_queue_with_jobs(void *sampler, jobq_state state,
                                         char name[JOBQ_SCAN_QUEUE_SIZE])
{
    return move_to_next_queue(sampler, state, /* wants_retries */ false, name);
}

static bool move_to_next_queue_with_retries(void *sampler, jobq_state state,
                                            char name[JOBQ_SCAN_QUEUE_SIZE])
{
    return move_to_next_queue(sampler, state, /* wants_retries */ true, name);
}

int64_t jobq__api_skip_empty_queues(const jobq__request *request, const jobq_filter *filter,
                                    jobq_scan_options *options)
{
    const jobq__server *server = request->server;
    const jobq__snapshot *snapshot;
    int64_t sampled_at_ms;
    bool can_help;

    /* Nothing keeps the sample of an embedded dashboard up to date between requests. */
    if (server->embedded)
        return 0;

    /* There is nothing to skip in a scan of one queue, or of dead jobs, which the store lists for
     * all queues together. A `reason` also selects dead jobs. */
    if (filter->queue || filter->reason || (filter->state && strcmp(filter->state, "dead") == 0))
        return 0;

    snapshot = jobq__sampler_lock_nowait(server->sampler);
    can_help = snapshot->is_store_up && snapshot->count > JOBQ__MANY_QUEUES;
    sampled_at_ms = snapshot->sampled_at_ms;
    jobq__sampler_unlock(server->sampler);
    if (!can_help)
        return 0;
    if (sampled_at_ms <= server->changed_at_ms)
        return 0; /* there is no sample yet, or a request has changed the store since */

    options->next_queue = filter->state && strcmp(filter->state, "retrying") == 0
                              ? move_to_next_queue_with_retries
                              : move_to_next_queue_with_jobs;
    options->user_data = server->sampler;
    return sampled_at_ms;
}

void jobq__api_write_scan_progress(jobq__json *json, const jobq_scan_result *result)
{
    jobq__json_int(json, "scanned", result->scanned);
    jobq__json_bool(json, "complete", !*result->next);
    jobq__json_string(json, "next", *result->next ? result->next : NULL);
}

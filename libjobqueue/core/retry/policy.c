/* SPDX-License-Identifier: MIT */
#include "core/retry/policy.h"

#include <string.h>

#include "config/settings.h"

static const jobq_conf *select_conf(const jobq_conf *worker, const jobq_conf *handler,
                                    size_t offset)
{
    return handler && handler->is_set[offset] ? handler : worker;
}

/* Uses the handler's value if it was set explicitly, and otherwise the worker's. */
#define EFFECTIVE(field) select_conf(worker, handler, offsetof(jobq__settings, field))->s.field

/* A framework's default replaces only the library's. It yields to an explicit option of the worker,
 * which may also come from the command line after the handler has been registered. */
static void apply_framework_defaults(jobq__policy *policy, const jobq_conf *worker,
                                     const jobq_conf *handler)
{
    if (jobq__conf_is_set(handler, default_tries) && !policy->tries_given)
        policy->tries = handler->s.default_tries;
    if (jobq__conf_is_set(handler, default_timeout_ms) && !jobq__conf_is_set(handler, timeout_ms) &&
        !jobq__conf_is_set(worker, timeout_ms))
        policy->timeout_ms = handler->s.default_timeout_ms;
    policy->keeps_by_default = jobq__conf_is_set(handler, default_keep_done_ms) &&
                               !jobq__conf_is_set(handler, keep_done_ms) &&
                               !jobq__conf_is_set(worker, keep_done_ms);
    if (policy->keeps_by_default)
        policy->keep_done_ms = handler->s.default_keep_done_ms;
}

static void apply_worker_options(jobq__policy *policy, const jobq_conf *worker,
                                 const jobq_conf *handler)
{
    policy->tries = EFFECTIVE(tries);
    policy->tries_given =
        jobq__conf_is_set(worker, tries) || (handler && jobq__conf_is_set(handler, tries));
    policy->timeout_ms = EFFECTIVE(timeout_ms);
    policy->backoff = EFFECTIVE(backoff);
    policy->max_crashes = EFFECTIVE(max_crashes);
    policy->max_releases = EFFECTIVE(max_releases);
    policy->keep_done_ms = EFFECTIVE(keep_done_ms);
    policy->keep_dead_ms = EFFECTIVE(keep_dead_ms);
    policy->fail_on_timeout = EFFECTIVE(fail_on_timeout);
    policy->fail_on_crash = (uint8_t)EFFECTIVE(fail_on_crash);
    policy->threaded = EFFECTIVE(threaded);
    policy->debugged = worker->s.debugged;
    policy->timeout_grace_ms = worker->s.timeout_grace_ms;
    policy->unknown_handler_timeout_ms = worker->s.unknown_handler_timeout_ms;
    policy->record_starts_from = worker->s.record_starts_from;
    policy->jitter = EFFECTIVE(jitter);
    policy->error_class_only = worker->s.errors == JOBQ__ERRORS_CLASS;
    policy->keeps_log = worker->s.job_log && !policy->error_class_only;
    if (handler)
        apply_framework_defaults(policy, worker, handler);
}

static int64_t resolve_deadline(int64_t ms, bool relative, int64_t deadline_base_ms)
{
    return relative ? deadline_base_ms + ms : ms;
}

static void apply_push_options(jobq__policy *policy, const jobq__header *header,
                               int64_t deadline_base_ms)
{
    if (header->has_tries) {
        policy->tries = header->tries;
        policy->tries_given = true;
    }
    if (header->has_record_starts_from)
        policy->record_starts_from = header->record_starts_from;
    if (header->has_timeout)
        policy->timeout_ms = header->timeout_ms;
    if (header->has_backoff) {
        /* list_ms has either `count` delays, or the base and cap of an exponential backoff. */
        policy->backoff = (jobq__backoff){.exponential = header->backoff_exponential};
        policy->backoff.count = header->backoff_exponential ? 0 : header->backoff_count;
        memcpy(policy->backoff.list_ms, header->backoff_ms, sizeof(policy->backoff.list_ms));
    }
    if (header->has_retry_until)
        policy->retry_until_at_ms = resolve_deadline(
            header->retry_until_ms, header->retry_until_relative, deadline_base_ms);
    if (header->has_expires)
        policy->expires_at_ms =
            resolve_deadline(header->expires_ms, header->expires_relative, deadline_base_ms);
    policy->drop_expired = header->drop_expired;
    policy->in_flow = header->flow.id.p != NULL;
    policy->until_started = header->until_started;
}

void jobq__policy_init(jobq__policy *policy, const jobq_conf *worker, const jobq_conf *handler,
                       const jobq__header *header, int64_t deadline_base_ms)
{
    memset(policy, 0, sizeof(*policy));
    if (worker) {
        apply_worker_options(policy, worker, handler);
    } else {
        jobq_conf defaults = {.scope = JOBQ_SCOPE_WORKER};

        jobq__settings_default(&defaults.s);
        apply_worker_options(policy, &defaults, handler);
    }
    jobq__policy_apply_header(policy, header, deadline_base_ms);
}

void jobq__policy_apply_header(jobq__policy *policy, const jobq__header *header,
                               int64_t deadline_base_ms)
{
    if (header)
        apply_push_options(policy, header, deadline_base_ms);
    if (policy->threaded || policy->debugged)
        policy->timeout_ms = 0;
    if (policy->retry_until_at_ms && !policy->tries_given)
        policy->tries = 0; /* unlimited: only the deadline applies */
    /* Each revision gives the job an extra try. They are not added if the tries are unlimited (0)
     * or would overflow. */
    policy->has_extra_tries = header && header->extra_tries > 0;
    if (header && policy->tries > 0 && header->extra_tries <= INT64_MAX - policy->tries)
        policy->tries += header->extra_tries;
}

void jobq__policy_apply_retention(jobq__policy *policy, const jobq_record *record)
{
    policy->has_attachments = record->has_attachments;
    policy->tracked = record->tracked;
    policy->dedup_ms = record->dedup_ms;
    /* A framework's default is for results that someone may read. A kept job also holds its id. */
    if (policy->keeps_by_default && !policy->tracked)
        policy->keep_done_ms = 0;
    if (policy->tracked && policy->keep_done_ms < JOBQ__TRACKED_MIN_MS)
        policy->keep_done_ms = JOBQ__TRACKED_MIN_MS;
}

void jobq__policy_apply_step(jobq__policy *policy, const jobq_conf *options)
{
    if (!options)
        return;
    if (jobq__conf_is_set(options, tries))
        policy->tries = options->s.tries;
    if (jobq__conf_is_set(options, backoff))
        policy->backoff = options->s.backoff;
    if (jobq__conf_is_set(options, timeout_ms) && !policy->debugged)
        policy->timeout_ms = options->s.timeout_ms;
    if (jobq__conf_is_set(options, fail_on_timeout))
        policy->fail_on_timeout = options->s.fail_on_timeout;
}

/* SPDX-License-Identifier: MIT
 *
 * Decides whether each fetched job may start. The entry point is jobq__accept_job, near the end. A
 * job that must not start is ended at once:
 *
 *     the job                       disposition
 *     has expired                   dead
 *     has to wait for a limit       blocked until the limit allows it
 *     has no handler here           normally a later retry, perhaps by another worker
 *
 * Setting `decided` makes a disposition final. Otherwise it is chosen later from the outcome and
 * the policy, as after a run.
 *
 * An unresolved job is checked twice: first with the worker's options, and again in
 * jobq__accept_resolved.
 */
#include "worker/engine/fetch/accept.h"

#include <string.h>

#include "config/settings.h"
#include "config/validate.h"
#include "core/record/job_error.h"
#include "core/retry/framework_deadline.h"
#include "core/retry/settlement.h"
#include "orchestration/flows/start_check.h"
#include "orchestration/steps/progress.h"
#include "util/alloc.h"
#include "util/error.h"
#include "worker/application/handlers.h"
#include "worker/engine/jobs/failure_hooks.h"
#include "worker/engine/jobs/job_table.h"
#include "worker/engine/jobs/suspects.h"
#include "worker/engine/jobs/write_ahead.h"
#include "worker/engine/periodic/coordination.h"

/* Producers choose the names, so the cache is bounded. It is emptied when it is full. */
enum { RESOLVE_CACHE_SIZE = 1024 };

struct jobq__resolved_handler {
    char name[sizeof(((jobq__delivery *)NULL)->name)];
    jobq__policy policy;
};

/* ---- the options of resolved handlers -------------------------------------------------------- */

static const jobq__policy *find_resolved_policy(const jobq__engine *engine, const char *name)
{
    for (size_t i = 0; i < engine->resolved->count; i++)
        if (strcmp(engine->resolved->entries[i].name, name) == 0)
            return &engine->resolved->entries[i].policy;
    return NULL;
}

static void cache_resolved_policy(jobq__engine *engine, const jobq__delivery *delivery,
                                  const jobq__policy *policy)
{
    struct jobq__resolved_handler *entry;

    if (!engine->resolved->entries)
        engine->resolved->entries = jobq__alloc(RESOLVE_CACHE_SIZE * sizeof(*entry));
    if (!engine->resolved->entries || find_resolved_policy(engine, delivery->name))
        return;
    if (engine->resolved->count == RESOLVE_CACHE_SIZE)
        engine->resolved->count = 0;
    entry = &engine->resolved->entries[engine->resolved->count++];
    memcpy(entry->name, delivery->name, sizeof(entry->name));
    entry->policy = *policy;
}

bool jobq__resolve_can_requeue(const jobq__inflight *inflight, jobq_outcome outcome)
{
    return inflight->delivery->policy.unresolved && outcome == JOBQ_OUTCOME_UNSTARTED &&
           inflight->record && !inflight->lost && inflight->cancel == JOBQ_CANCEL_NONE;
}

/* ---- describing the job ---------------------------------------------------------------------- */

/* Copies a string, truncated to fit, and returns its length. */
static uint16_t copy_string(char *out, size_t size, jobq_slice string)
{
    const size_t n = string.n < size ? string.n : size - 1;

    memcpy(out, string.p, n);
    out[n] = '\0';
    return (uint16_t)n;
}

/* A stored step resets the job's counters. A run that crashes cannot store that reset, so it is
 * made up for here. */
static void discount_old_crashes(jobq__engine *engine, const jobq_record *record,
                                 jobq_counters *counters)
{
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    jobq__steps_correct_counters(engine->store, record, counters);
}

static void fill_delivery(jobq__engine *engine, jobq__delivery *delivery, const jobq_record *record)
{
    copy_string(delivery->id, sizeof(delivery->id), record->id);
    delivery->queue_n = copy_string(delivery->queue, sizeof(delivery->queue), record->queue);
    delivery->name_n = copy_string(delivery->name, sizeof(delivery->name), record->name);
    delivery->token = record->token;
    delivery->counters = record->counters;
    delivery->counters.due_since_ms = jobq__due_time_ms(record); /* in case it is postponed */
    if (record->counters.crashes > 0)
        discount_old_crashes(engine, record, &delivery->counters);
    delivery->was_rescued = record->was_rescued;
    delivery->fence = record->fence;
    delivery->enqueued_at_ms = record->enqueued_at_ms;
    delivery->deadline_base_ms = record->deadline_base_ms;
    delivery->version = record->version;
    delivery->is_hook_job = jobq__queue_is_internal(record->queue);
    delivery->priority = record->priority;
    delivery->admission = record->admission;
    /* Other jobs may wait for this one: in its group, or in its chain or batch (`journaled`). */
    delivery->is_coordinated = record->group.p || record->journaled;
    delivery->delivered_at_ms = jobq__engine_store_now(engine);
    delivery->delivered_mono_ms = engine->now_ms;
    delivery->waited_ms = jobq__metrics_wait_ms(record, delivery->delivered_at_ms);

    /* Deliveries are reused, so clear what the previous job's run has left. */
    delivery->in_step = false;
    delivery->cause = (jobq__cause){0};
    delivery->number = 0;
    delivery->slot = 0;
}

static jobq_slice name_of(const jobq__delivery *delivery)
{
    return jobq__slice(delivery->name, delivery->name_n);
}

/* ---- jobs that cannot start ------------------------------------------------------------------ */

/* A job written by a newer library is postponed like one that has no handler, but for as long as it
 * takes a newer worker to fetch it. */
static void postpone_newer_format(jobq__engine *engine, jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;

    delivery->policy.unknown_handler_timeout_ms = -1; /* no limit */
    if (jobq__engine_should_log(engine, "newer", name_of(delivery)))
        jobq__logger_error(engine->logger,
                           "job %s (\"%s\") was written by a newer version of the library; leaving "
                           "it for a newer worker",
                           delivery->id, delivery->name);
    jobq__inflight_set_error_message(inflight,
                                     "the job was written by a newer version of the library");
}

static void reject_job(jobq__engine *engine, jobq__inflight *inflight,
                       const jobq__start_rejection *rejection)
{
    inflight->decided = rejection->decided;
    inflight->disposition = rejection->disposition;
    if (rejection->error)
        jobq__inflight_set_error_message(inflight, rejection->error);
    if (rejection->result_error) /* for clients that wait for the result */
        jobq__inflight_set_result(inflight,
                                  jobq__result_error_encode(&engine->buf, rejection->result_error));
    if (rejection->outcome == JOBQ_OUTCOME_UNSUPPORTED_VERSION)
        postpone_newer_format(engine, inflight);
    jobq__jobs_end(engine, inflight, rejection->outcome);
}

static void block_job(jobq__engine *engine, jobq__inflight *inflight)
{
    inflight->decided = true;
    inflight->disposition = jobq__block_disposition(inflight->record);
    inflight->disposition.counters = inflight->delivery->counters;
    jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_UNSTARTED);
}

/* ---- the checks before a start --------------------------------------------------------------- */

/* A job with too many attempts or crashes is normally marked dead without starting. Returns true if
 * that decision must wait until the resolver has supplied the job's handler, whose options may
 * allow more attempts than the worker's do. The decision does not wait in two cases:
 * - The job has expired, which no handler option changes.
 * - The job was rescued from a dead worker and has reached this worker's max_crashes. The resolver
 *   itself may be what kills the worker, so it must not be called again. */
static bool must_ask_resolver_first(const jobq__inflight *inflight, int reason)
{
    const jobq__policy *policy = &inflight->delivery->policy;
    const bool crash_loop = inflight->record->was_rescued && policy->max_crashes > 0 &&
                            inflight->delivery->counters.crashes >= policy->max_crashes;

    return policy->unresolved && reason != JOBQ__REASON_EXPIRED && !crash_loop;
}

/* `header_error` is 0 or the error code from decoding its header. */
static bool passes_start_checks(const jobq__inflight *inflight, int header_error,
                                jobq__start_rejection *rejection)
{
    const jobq__delivery *delivery = inflight->delivery;

    if (!jobq__member_may_start(inflight->record->flow_check, &delivery->policy,
                                &delivery->counters, rejection))
        return false;
    /* The job must not be cancelled, expired, unreadable or out of attempts. */
    if (jobq__start_check(&delivery->policy, &delivery->counters, delivery->delivered_at_ms,
                          inflight->cancel, header_error, rejection))
        return true;
    return rejection->decided && must_ask_resolver_first(inflight, rejection->disposition.reason);
}

static void end_unless_startable(jobq__engine *engine, jobq__inflight *inflight, int header_error)
{
    const jobq__delivery *delivery = inflight->delivery;
    jobq__start_rejection rejection;

    if (!passes_start_checks(inflight, header_error, &rejection))
        reject_job(engine, inflight, &rejection);
    else if (delivery->handler < 0 && !engine->worker->has_resolver)
        jobq__jobs_end(engine, inflight,
                       jobq_worker_missing_handler_outcome(engine->worker, name_of(delivery)));
    else if (delivery->is_hook_job && !engine->worker->runs_failure_hooks)
        jobq__jobs_end(engine, inflight, JOBQ_OUTCOME_DONE); /* discards it */
    else if (delivery->counters.crashes > 0 && jobq__suspects_conflict_in_worker(engine, inflight))
        jobq__suspects_postpone(engine, inflight);
    else if (jobq__coordination_must_block(engine, inflight->record))
        block_job(engine, inflight);
}

/* ---- accepting a job ------------------------------------------------------------------------- */

static void count_received(jobq__engine *engine, const jobq__delivery *delivery)
{
    if (delivery->is_hook_job)
        return;
    jobq__engine_count(engine, JOBQ__COUNT_RECEIVED, 1);
    atomic_store_explicit(&engine->control_block->counters[JOBQ__COUNT_LAST_AGE],
                          delivery->delivered_at_ms - delivery->enqueued_at_ms,
                          memory_order_relaxed);
    /* Workers count the pushes for the metrics, each at the job's first delivery. */
    if (delivery->fence == 1)
        jobq__metrics_count_push(engine->metrics, jobq__slice(delivery->queue, delivery->queue_n),
                                 delivery->enqueued_at_ms, delivery->delivered_at_ms);
}

/* A push by name knows nothing of the options that are declared with the handler. */
static void note_missing_push_options(jobq__engine *engine, const jobq__inflight *inflight,
                                      const jobq__header *header)
{
    const jobq_record *record = inflight->record;
    jobq__handler *handler = &engine->worker->handlers[inflight->delivery->handler];
    const bool lacks_group = handler->group && !jobq__group_is_user_defined(record->group);
    /* A flow or parent gets the result without `track`, and keep_done keeps it too. */
    const bool lacks_track =
        handler->track && !record->journaled && inflight->delivery->policy.keep_done_ms == 0;

    if (lacks_group && !handler->has_noted_group) {
        handler->has_noted_group = true;
        jobq__logger_note(engine->logger,
                          "a job \"%s\" was pushed without the group that its handler declares, so "
                          "no group's limit applies; a push by name must pass the group "
                          "\"%s:VALUE\"",
                          handler->name, handler->group);
    }
    if (lacks_track && !handler->has_noted_track) {
        handler->has_noted_track = true;
        jobq__logger_note(engine->logger,
                          "a job \"%s\" was pushed without the option track that its handler "
                          "declares, so its result is not kept; a push by name must pass it",
                          handler->name);
    }
    if (handler->has_cost && !header->has_cost && !handler->has_noted_cost) {
        handler->has_noted_cost = true;
        jobq__logger_note(engine->logger,
                          "a job \"%s\" was pushed without the cost that its handler declares, so "
                          "no quota counts it; a push by name must pass the cost",
                          handler->name);
    }
}

/* Whether a worker has ended the job's last attempt, and not the store after that worker's death.
 * `was_rescued` alone cannot tell, because moving or rescheduling a job resets it. */
static bool was_settled_by_worker(jobq__engine *engine, const jobq_record *record)
{
    jobq_batch found = {0};
    jobq__history_entry last;
    bool was_settled = false;

    if (record->was_rescued)
        return false;
    jobq__engine_extend_watchdog(engine, /* wait_ms */ 0);
    if (jobq__store_find_brief(engine->store, record->queue, record->id, &found) < 0)
        jobq__error_clear();
    else if (found.first &&
             jobq__history_read_last_attempt(found.first->history, found.first->history_count,
                                             &found.arena, &last))
        was_settled =
            strcmp(last.outcome.p, "crashed") == 0 || strcmp(last.outcome.p, "failed") == 0 ||
            strcmp(last.outcome.p, "timed_out") == 0 || strcmp(last.outcome.p, "exited") == 0;
    jobq__batch_free(&found);
    return was_settled;
}

/* A job that waits although it has used its framework's default tries was given a retry by a worker
 * with more tries, such as one of version 0.1. It gets that one run. But the store also requeues a
 * job whose worker has died, whatever its tries, and that is no such retry. */
static void allow_scheduled_retry(jobq__engine *engine, jobq__inflight *inflight)
{
    jobq__delivery *delivery = inflight->delivery;
    const int64_t used = delivery->counters.failures + delivery->counters.crashes;
    const jobq_conf *conf;

    if (delivery->policy.tries_given || !jobq__policy_reached(delivery->policy.tries, used))
        return;
    conf = jobq__worker_handler_conf(engine->worker, delivery->handler);
    if (conf && jobq__conf_is_set(conf, default_tries) &&
        (delivery->counters.crashes == 0 || was_settled_by_worker(engine, inflight->record)))
        delivery->policy.tries = used + 1;
}

static void apply_policy_and_check(jobq__engine *engine, jobq__inflight *inflight,
                                   const jobq__policy *policy)
{
    const jobq_record *record = inflight->record;
    jobq__delivery *delivery = inflight->delivery;
    jobq__header header = {0};
    const int header_error =
        jobq__header_read(record->header, &inflight->fetch->batch.arena, &header);
    const bool is_counted = jobq__start_is_counted(record, &header);

    delivery->policy = *policy;
    jobq__policy_apply_header(&delivery->policy, header_error ? NULL : &header,
                              record->deadline_base_ms);
    jobq__policy_apply_retention(&delivery->policy, record);
    allow_scheduled_retry(engine, inflight);
    delivery->is_charged = header.cost > 0 && (record->admission & JOBQ_ADMISSION_RATE_LIMITED);
    if (delivery->is_hook_job)
        jobq__hooks_set_policy(engine, &delivery->policy);
    else if (delivery->handler >= 0)
        note_missing_push_options(engine, inflight, &header);

    /* The write-ahead depends on the handler's options. */
    delivery->write_ahead =
        policy->unresolved ? 0 : jobq__write_ahead_flags(delivery, record->was_rescued, is_counted);
    jobq__suspects_classify(engine, inflight);
    end_unless_startable(engine, inflight, header_error);
}

/* Computes the policy from `conf`, the options of the registered handler. Without such a handler,
 * it uses the resolver's answer for an earlier job with this name, or else the worker's options. */
static void get_handler_policy(const jobq__engine *engine, const char *name, const jobq_conf *conf,
                               jobq__policy *out)
{
    const jobq_worker *worker = engine->worker;
    const jobq__policy *cached = conf ? NULL : find_resolved_policy(engine, name);

    if (cached) {
        *out = *cached;
        return;
    }
    jobq__policy_init(out, worker->run_conf, conf, NULL, 0);
    out->unresolved = !conf && worker->has_resolver && worker->expects_resolved_options;
}

/* A job without a registered handler is not, because the resolver may return a synchronous one. */
static bool is_async(const jobq__delivery *delivery, const jobq_conf *conf)
{
    return conf && (delivery->is_hook_job ? conf->s.async_hook : conf->s.async_handler);
}

jobq__inflight *jobq__accept_job(jobq__engine *engine, const jobq_record *record,
                                 jobq__fetch_batch *fetch)
{
    jobq__inflight *inflight = jobq__jobs_allocate(engine);
    jobq__delivery *delivery;
    const jobq_conf *conf;
    jobq__policy policy;

    if (!inflight)
        return NULL;

    delivery = inflight->delivery;
    inflight->record = record;
    inflight->fetch = fetch;
    fetch->ref_count++;
    inflight->cancel = record->cancel;
    fill_delivery(engine, delivery, record);

    /* Without a registered handler, `handler` is -1 and `conf` is NULL. */
    delivery->handler = jobq__worker_match_handler(engine->worker, record->queue, record->name,
                                                   record->version, record->body);
    conf = jobq__worker_handler_conf(engine->worker, delivery->handler);
    get_handler_policy(engine, delivery->name, conf, &policy);
    delivery->concurrency =
        is_async(delivery, conf) ? (uint16_t)engine->worker->shared.concurrency : 1;

    jobq__jobs_add(engine, inflight);
    count_received(engine, delivery);
    apply_policy_and_check(engine, inflight, &policy);
    return inflight;
}

void jobq__accept_resolved(jobq__engine *engine, const jobq__delivery *delivery,
                           const jobq__policy *policy)
{
    jobq__inflight *next;

    cache_resolved_policy(engine, delivery, policy);
    for (jobq__inflight *inflight = engine->jobs->prefetched.first; inflight; inflight = next) {
        next = inflight->next;
        if (inflight->record && inflight->delivery->policy.unresolved &&
            strcmp(inflight->delivery->name, delivery->name) == 0)
            apply_policy_and_check(engine, inflight, policy);
    }
}

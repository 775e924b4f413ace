/* SPDX-License-Identifier: MIT
 *
 * Decides how many blocked jobs a process asks the coordinator to admit, and which reserved jobs
 * must wait for an admission.
 */
#include "orchestration/coordinator/demand.h"

#include <jobqueue/inspect.h>
#include <string.h>

#include "orchestration/limits/rules.h"
#include "util/error.h"

enum { BLOCK_BATCH_JOBS = 500, BLOCK_BATCH_BYTES = 4 << 20 };
/* The delay of a paused job that cannot be blocked grows with each delivery, so that a short pause
 * ends promptly and a long one costs little. */
enum { RECHECK_STEP_MS = 2000, MAX_RECHECK_STEPS = 15 };

struct jobq__hold {
    int64_t delay_ms;                    /* 0: the job is blocked */
    char group[JOBQ__HIDDEN_GROUP_SIZE]; /* its new group, or "" */
};

void jobq__demand_measure(const jobq_exchange *exchange, jobq__queue_demand *out)
{
    const jobq_record *record = exchange->out->first;
    size_t total = 0;

    /* The records are in the order of their queues. */
    for (size_t i = 0; i < exchange->queue_count; i++) {
        out[i] = (jobq__queue_demand){0};
        for (; record && jobq__slice_equal(record->queue, exchange->queues[i]);
             record = record->next) {
            out[i].fetched++;
            out[i].unadmitted += !record->admission;
            out[i].to_block +=
                !record->admission && jobq__job_must_block(record, exchange->status[i].flags);
        }
        total += out[i].fetched;
        /* A queue that could not fill the fetch admits enough jobs for the next two. Otherwise it
         * admits one per job without a group, so that those cannot starve the groups. */
        if (total < exchange->want)
            out[i].demand = 2 * exchange->want;
        else if (!(exchange->status[i].flags & JOBQ_QUEUE_LIMITED))
            out[i].demand = out[i].unadmitted;
    }
}

bool jobq__round_has_work(const jobq_queue_status *status, size_t demand, int64_t now_ms)
{
    return (status->due_at_ms > 0 && status->due_at_ms <= now_ms) ||
           (demand > 0 && status->flags & JOBQ_QUEUE_HAS_RUNNABLE);
}

static bool matches(jobq__txn *txn, const jobq__shared_rule *item, const jobq_record *record,
                    const char *tags)
{
    if (item->kind == JOBQ__BY_NAME)
        return jobq__slice_equal(item->subject,
                                 jobq__slice_text(jobq_display_name(record->name.p)));
    if (item->kind != JOBQ__BY_TAG)
        return jobq__rule_covers_group(txn, item, record->group);
    for (size_t n; tags && *tags; tags += n + (tags[n] == ',')) {
        n = strcspn(tags, ",");
        if (jobq__slice_equal(item->subject, jobq__slice(tags, n)))
            return true;
    }
    return false;
}

/* The first rule that matches decides. A job cannot leave a group that the application chose. */
static bool find_hold(jobq__txn *txn, const jobq__shared_rules *rules, const jobq_record *record,
                      const char *tags, struct jobq__hold *out)
{
    const bool has_group = jobq__group_is_visible(record->group);

    for (const jobq__shared_rule *item = rules->items; item < rules->items + rules->count; item++) {
        const int64_t until_ms = item->rule.paused_until_ms;
        jobq_slice group;

        if ((until_ms ? until_ms <= txn->now_ms : has_group) || !matches(txn, item, record, tags))
            continue;
        if (jobq__rule_covers_group(txn, item, record->group))
            return until_ms > 0;
        if (has_group)
            out->delay_ms = jobq__min(
                until_ms - txn->now_ms,
                RECHECK_STEP_MS * jobq__min(record->counters.deliveries, MAX_RECHECK_STEPS));
        else if ((group = jobq__rule_group(txn, item)).p)
            memcpy(out->group, group.p, group.n);
        return true;
    }
    return false;
}

static void match_queue(jobq__txn *txn, jobq_batch *fetched)
{
    jobq__shared_rules rules;
    int is_readable = -1; /* not read yet */

    for (jobq_record *record = fetched->first; record && !txn->error; record = record->next) {
        jobq__header header = {0};
        struct jobq__hold *hold;

        if (!jobq__slice_equal(record->queue, txn->queue))
            continue;
        if (is_readable < 0)
            is_readable = jobq__shared_rules_load(txn, &rules);
        hold = jobq_batch_alloc(fetched, sizeof(*hold));
        if (!hold || jobq__header_read(record->header, &fetched->arena, &header) == JOBQ_ENOMEM)
            jobq__txn_fail(txn, jobq__error_nomem());
        else if (!is_readable || find_hold(txn, &rules, record, header.tags.p, hold))
            record->hold = hold;
    }
}

int jobq__match_rules(jobq__store *store, const jobq_exchange *fetch)
{
    int rc = 0;

    for (size_t i = 0; fetch->status && i < fetch->queue_count && rc == 0; i++) {
        jobq__txn txn;

        if (!(fetch->status[i].flags & JOBQ_QUEUE_SELECTIVE))
            continue;
        jobq__txn_init(&txn, store, fetch->queues[i]);
        match_queue(&txn, fetch->out);
        rc = txn.error;
        jobq__txn_free(&txn);
    }
    return rc;
}

static const char *choose_group(const jobq_record *record)
{
    if (record->hold && record->hold->group[0])
        return record->hold->group;
    return record->group.p ? NULL : JOBQ__DEFAULT_GROUP;
}

jobq__disposition jobq__block_disposition(const jobq_record *record)
{
    const char *group = choose_group(record);
    jobq__disposition out = {.counters = record->counters,
                             .delay_ms = record->hold ? record->hold->delay_ms : 0};

    out.op = out.delay_ms ? JOBQ_OP_RETRY : JOBQ_OP_BLOCK;
    if (group)
        memcpy(out.group, group, strlen(group) + 1);
    return out;
}

bool jobq__job_must_block(const jobq_record *record, uint8_t queue_flags)
{
    if (record->hold)
        return true;
    if (record->admission)
        return record->admission & JOBQ_ADMISSION_STARTED;
    return queue_flags & JOBQ_QUEUE_LIMITED;
}

int jobq__return_jobs(jobq__store *store, const jobq_exchange *fetch, uint8_t queue_flags)
{
    jobq_settlement *next = jobq_batch_alloc(fetch->out, fetch->out->count * sizeof(*next));
    jobq_exchange exchange = {.worker = fetch->worker,
                              .lease_ms = fetch->lease_ms,
                              .settle = next,
                              .settle_count = fetch->out->count};

    if (!next)
        return jobq__error_nomem();
    for (const jobq_record *record = fetch->out->first; record; record = record->next) {
        const bool block = jobq__job_must_block(record, queue_flags);

        *next++ = (jobq_settlement){.token = record->token,
                                    .id = record->id,
                                    .queue = record->queue,
                                    .op = block ? JOBQ_OP_BLOCK : JOBQ_OP_REQUEUE,
                                    .group = jobq__slice_text(choose_group(record)),
                                    .counters = record->counters};
    }
    return jobq__store_exchange(store, &exchange);
}

int jobq__block_ready_jobs(jobq__store *store, jobq_slice worker, int64_t lease_ms,
                           jobq_slice queue, jobq__metrics_buffer *metrics)
{
    jobq_batch batch = {0};
    jobq_queue_status status = {0};
    jobq_exchange fetch = {.worker = worker,
                           .lease_ms = lease_ms,
                           .queues = &queue,
                           .queue_count = 1,
                           .status = &status,
                           .want = BLOCK_BATCH_JOBS,
                           .want_bytes = BLOCK_BATCH_BYTES,
                           .out = &batch};
    int rc = jobq__store_exchange(store, &fetch);
    size_t held = 0, others = 0;

    rc = rc < 0 ? rc : jobq__match_rules(store, &fetch);
    for (const jobq_record *record = batch.first; rc == 0 && record; record = record->next) {
        *(record->hold ? &held : &others) += 1;
        if (record->fence == 1) /* a push is counted at the job's first delivery */
            jobq__metrics_count_push(metrics, queue, record->enqueued_at_ms, fetch.now_ms);
    }
    if (rc == 0 && batch.first)
        rc = jobq__return_jobs(store, &fetch, status.flags);
    jobq__batch_free(&batch);
    return rc < 0 ? rc : held > others;
}

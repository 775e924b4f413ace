/* SPDX-License-Identifier: MIT */
#include "api/admin/move_check.h"

#include "core/pauses.h"
#include "orchestration/limits/rules.h"
#include "orchestration/steps/record.h"

/* Includes a step that a retry has discarded. */
static bool is_step_with_children(jobq_kv attachment)
{
    jobq__stored_step step;

    return (jobq__stored_step_read(attachment, JOBQ__KEY_STEP, &step) ||
            jobq__stored_step_read(attachment, JOBQ__KEY_DISCARDED, &step)) &&
           step.record.kind == JOBQ_STEP_KIND_CALL;
}

int jobq__move_check_job(jobq__store *store, const jobq_record *job, const char **refusal_out)
{
    jobq_batch batch = {0};
    jobq_attachments all = {.queue = job->queue, .id = job->id, .read = true, .out = &batch};
    const int rc = job->has_attachments ? jobq__store_attachments(store, &all) : 0;

    if (job->journaled) /* its end is reported to a flow or parent through its queue */
        *refusal_out = "it belongs to a flow or a parent job, which expects it in its queue; run "
                       "it there, or cancel it";
    for (size_t i = 0; rc == 0 && i < all.item_count; i++)
        if (is_step_with_children(all.items[i]))
            *refusal_out =
                "it has child jobs, which report to its queue; run it there, or cancel it";
    jobq__batch_free(&batch);
    return rc;
}

void jobq__move_checker_init(jobq__move_checker *checker, jobq__store *store, const char *source,
                             const char *target)
{
    jobq__txn_init(&checker->source, store, jobq__slice_text(source));
    jobq__txn_init(&checker->target, store, jobq__slice_text(target));
    checker->has_read_pause = false;
}

void jobq__move_checker_free(jobq__move_checker *checker)
{
    jobq__txn_free(&checker->source);
    jobq__txn_free(&checker->target);
}

void jobq__move_checker_prefetch(jobq__move_checker *checker, jobq_slice group)
{
    jobq__txn_prefetch(&checker->source, jobq__group_rule_key(&checker->source, group));
    jobq__txn_prefetch(&checker->target, jobq__group_rule_key(&checker->target, group));
}

typedef struct {
    bool is_ordered, is_paused;
} group_rules;

static int read_rules(jobq__txn *txn, jobq_slice group, group_rules *out)
{
    jobq__shared_rules shared;
    jobq__rule rule;

    jobq__shared_rules_load(txn, &shared);
    jobq__rule_for_group(txn, &shared, group, &rule);
    out->is_ordered = rule.ordered == JOBQ__ORDERED_YES;
    out->is_paused = jobq__group_is_paused(txn, &shared, group);
    return txn->error;
}

static int read_source_pause(jobq__move_checker *checker)
{
    jobq_batch batch = {0};
    jobq_control control = {.action = JOBQ_CONTROL_READ, .out = &batch};
    const int rc = jobq__store_control(checker->source.store, &control);

    checker->has_read_pause = rc == 0;
    checker->is_source_paused =
        rc == 0 && jobq__pause_until(control.pauses, checker->source.queue,
                                     /* ignore_global */ false) != JOBQ__NOT_PAUSED;
    jobq__batch_free(&batch);
    return rc;
}

/* The jobs of an ordered group run one after another, but each queue enforces that separately. Such
 * a group may therefore move only as a whole, while it is paused in the source, and to a queue in
 * which it is ordered too. */
int jobq__move_check_group(jobq__move_checker *checker, jobq_slice group, bool is_whole,
                           const char **refusal_out)
{
    group_rules in_source, in_target;
    int rc = read_rules(&checker->source, group, &in_source);

    if (rc < 0 || !in_source.is_ordered)
        return rc;
    rc = read_rules(&checker->target, group, &in_target);
    if (rc == 0 && !checker->has_read_pause)
        rc = read_source_pause(checker);
    if (rc < 0)
        return rc;

    if (!in_target.is_ordered)
        *refusal_out = "its group is ordered, but not in the target queue; set that limit there, "
                       "and pause the group in its present queue";
    else if (!checker->is_source_paused && !in_source.is_paused)
        *refusal_out = "its group is ordered, and would run in both queues; pause the group in its "
                       "present queue first";
    else if (!is_whole)
        *refusal_out = "its group is ordered, and moves only as a whole; select it by its group, "
                       "when none of its jobs is running or waiting for a retry";
    return 0;
}

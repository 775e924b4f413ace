/* SPDX-License-Identifier: MIT
 *
 * Plans a move without changing the store. The jobs are sorted in the order in which they would
 * have run, because a worker of the target may start the first before the next has arrived.
 */
#include "api/actions/move_plan.h"

#include <stdlib.h>
#include <string.h>

#include "core/control/pauses.h"
#include "driver/driver.h"
#include "orchestration/coordinator/txn/txn.h"
#include "orchestration/limits/rules.h"
#include "orchestration/steps/record.h"
#include "util/error.h"

enum { GROUPS_PER_READ = 1000 };

/* Checks that moving the waiting jobs of some groups cannot break their order. */
typedef struct {
    jobq__txn source, target; /* for reading the queues' limits */
    bool has_read_pause, is_source_paused;
} group_checker;

/* ---- which jobs can move --------------------------------------------------------------------- */

/* Includes a step that a retry has discarded. */
static bool is_step_with_children(jobq_kv attachment)
{
    jobq__stored_step step;

    return (jobq__stored_step_read(attachment, JOBQ__KEY_STEP, &step) ||
            jobq__stored_step_read(attachment, JOBQ__KEY_DISCARDED, &step)) &&
           step.record.kind == JOBQ_STEP_KIND_CALL;
}

/* Checks that the job is neither a member of a flow, nor a parent or child job. If it is, this sets
 * *refusal_out to a static text with the reason and the remedy, and otherwise leaves it unchanged.
 * Returns 0 in both cases, or an error code. */
static int check_job(jobq__store *store, const jobq_record *job, const char **refusal_out)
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

static void init_checker(group_checker *checker, jobq__store *store, const char *source,
                         const char *target)
{
    jobq__txn_init(&checker->source, store, jobq__slice_text(source));
    jobq__txn_init(&checker->target, store, jobq__slice_text(target));
    checker->has_read_pause = false;
}

static void free_checker(group_checker *checker)
{
    jobq__txn_free(&checker->source);
    jobq__txn_free(&checker->target);
}

/* Announces a group, so that the limits of all groups are read together. */
static void prefetch_rules(group_checker *checker, jobq_slice group)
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

static int read_source_pause(group_checker *checker)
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

/* Reports as check_job does. `is_whole` says that all of the group's jobs are selected,
 * and that none is reserved or waits for a retry.
 *
 * The jobs of an ordered group run one after another, but each queue enforces that separately. Such
 * a group may therefore move only as a whole, while it is paused in the source, and to a queue in
 * which it is ordered too. */
static int check_group(group_checker *checker, jobq_slice group, bool is_whole,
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

/* ---- the plan -------------------------------------------------------------------------------- */

/* Returns the due time that keeps the job's place in the target, which sorts by that time.
 *
 * Suppose that A was pushed at 10:00 and B at 10:01. A fails, and its retry is due at 10:05. Only a
 * flag now keeps A ahead of B: ADMITTED if the queue's limits have already allowed it to run, or
 * goes_first if it still waits for them. A move clears these flags, so A is backdated to 10:00. */
static int64_t due_time_in_target(const jobq_record *job)
{
    const bool is_ahead = (job->admission & JOBQ_ADMISSION_ADMITTED) || job->goes_first;

    return is_ahead ? job->enqueued_at_ms : job->available_at_ms;
}

/* The plan records two things about a job's group. item.group is the group whose order must be
 * kept. has_group_state says that the source queue may have counters to clean up after the move.
 *
 *     job                      job->group (stored)   info->group (the user's)   item.group
 *     acme's, waiting          "acme"                "acme"                     "acme"
 *     acme's, dead             "acme"                "acme"                     ""
 *     no group, with a limit   an internal name      NULL                       ""
 *     no group, no limit       NULL                  NULL                       ""
 */
int jobq__move_plan_add(jobq__move_plan *plan, jobq__store *store, const jobq_info *info)
{
    const jobq_record *job = info->record;
    const bool is_dead = job->state == JOBQ_DEAD;
    const jobq_slice group = info->group.p && !is_dead ? info->group : jobq__slice_text("");
    jobq__move_candidate item = {.group = jobq__arena_copy(&plan->strings, group.p, group.n),
                                 .available_at_ms = due_time_in_target(job),
                                 .sequence = job->sequence,
                                 .fence = job->fence,
                                 .position = plan->count,
                                 .is_dead = is_dead,
                                 .is_cancelled = is_dead && job->reason == JOBQ_REASON_CANCELLED,
                                 .has_unique_key = job->unique.p != NULL,
                                 .has_group_state = job->group.p != NULL};
    int rc = jobq__action_job_copy(job, &plan->strings, &item.job);

    rc = rc < 0 ? rc : check_job(store, job, &item.refusal);
    jobq__buf_add(&plan->memory, &item, sizeof(item));
    plan->jobs = (void *)plan->memory.p;
    plan->count++;
    if (!item.group || plan->memory.failed)
        return jobq__error_nomem();
    return rc;
}

static int compare_ids(const void *a, const void *b)
{
    return strcmp(((const jobq__move_candidate *)a)->job.id,
                  ((const jobq__move_candidate *)b)->job.id);
}

static int compare_groups(const void *left, const void *right)
{
    const jobq__move_candidate *a = left, *b = right;
    const int order = strcmp(a->job.queue, b->job.queue);

    return order ? order : strcmp(a->group, b->group);
}

/* A store call takes the waiting or the dead jobs of one queue, so those stay together. */
static int compare_run_order(const void *left, const void *right)
{
    const jobq__move_candidate *a = left, *b = right;
    const int order = strcmp(a->job.queue, b->job.queue);

    if (order != 0)
        return order;
    if (a->is_dead != b->is_dead)
        return a->is_dead ? 1 : -1;
    if (a->available_at_ms != b->available_at_ms)
        return a->available_at_ms < b->available_at_ms ? -1 : 1;
    if (a->sequence != b->sequence)
        return a->sequence < b->sequence ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

/* A job that changes its state can be listed twice. The plan is not empty, so jobs[0] is kept. */
static void remove_duplicates(jobq__move_plan *plan)
{
    jobq__move_candidate *jobs = plan->jobs;
    size_t count = 1;

    qsort(jobs, plan->count, sizeof(*jobs), compare_ids);
    for (size_t i = 1; i < plan->count; i++)
        if (compare_ids(&jobs[i], &jobs[count - 1]) != 0)
            jobs[count++] = jobs[i];
    plan->count = count;
}

/* Sets the refusal of the `count` jobs, which are those of one group, if that group cannot move. */
static int refuse_group_if_unmovable(group_checker *checker, jobq__string_set *partial_groups,
                                     jobq__move_candidate *jobs, size_t count)
{
    const jobq_slice group = jobq__slice_text(jobs[0].group);
    bool is_whole = partial_groups && !jobq__string_set_has(partial_groups, group);
    const char *refusal = NULL;
    int rc;

    for (size_t i = 0; i < count; i++)
        if (jobs[i].refusal)
            is_whole = false;
    rc = check_group(checker, group, is_whole, &refusal);
    for (size_t i = 0; i < count; i++)
        if (!jobs[i].refusal)
            jobs[i].refusal = refusal;
    return rc;
}

/* Returns the index after the group that begins at `first`. */
static size_t find_group_end(const jobq__move_plan *plan, size_t first)
{
    size_t end = first + 1;

    while (end < plan->count && compare_groups(&plan->jobs[first], &plan->jobs[end]) == 0)
        end++;
    return end;
}

/* Checks the next groups of one queue from the index *next, which it advances. */
static int refuse_unmovable_groups(jobq__move_plan *plan, jobq__store *store, const char *target,
                                   jobq__string_set *partial_groups, size_t *next)
{
    jobq__move_candidate *jobs = plan->jobs;
    const char *source = jobs[*next].job.queue;
    group_checker checker;
    size_t end = *next;
    int rc = 0;

    init_checker(&checker, store, source, target);
    for (int n = 0; n < GROUPS_PER_READ; n++) {
        prefetch_rules(&checker, jobq__slice_text(jobs[end].group));
        end = find_group_end(plan, end);
        if (end == plan->count || strcmp(jobs[end].job.queue, source) != 0)
            break;
    }
    while (*next < end && rc == 0) {
        const size_t first = *next;

        *next = find_group_end(plan, first);
        if (*jobs[first].group)
            rc = refuse_group_if_unmovable(&checker, partial_groups, jobs + first, *next - first);
    }
    free_checker(&checker);
    return rc;
}

int jobq__move_plan_finish(jobq__move_plan *plan, jobq__store *store, const char *target,
                           jobq__string_set *partial_groups)
{
    int rc = 0;

    remove_duplicates(plan);
    qsort(plan->jobs, plan->count, sizeof(*plan->jobs), compare_groups);
    for (size_t next = 0; next < plan->count && rc == 0;)
        rc = refuse_unmovable_groups(plan, store, target, partial_groups, &next);
    qsort(plan->jobs, plan->count, sizeof(*plan->jobs), compare_run_order);
    return rc;
}

void jobq__move_plan_free(jobq__move_plan *plan)
{
    jobq__buf_free(&plan->memory);
    jobq__arena_free(&plan->strings);
}

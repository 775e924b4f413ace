/* SPDX-License-Identifier: MIT
 *
 * Cancels, retries or deletes the jobs that a user has selected (see jobqueue/filter.h). A scan
 * finds the jobs, and the operations that take ids change them.
 */
#include <jobqueue/control.h>
#include <jobqueue/steps.h>
#include <string.h>

#include "api/admin/list.h"
#include "api/admin/scan.h"
#include "orchestration/coordinator/catch_up.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

enum { BATCH_SIZE = 400 };
enum {
    ONLY_DELAYED = JOBQ_STATE_BIT(JOBQ_DELAYED),
    ONLY_RESERVED = JOBQ_STATE_BIT(JOBQ_RESERVED),
    ONLY_DONE = JOBQ_STATE_BIT(JOBQ_DONE)
};

static unsigned retry_flags(const jobq_action *action)
{
    return (action->dry_run ? JOBQ_RETRY_DRY_RUN : 0U) | (action->fresh ? JOBQ_RETRY_FRESH : 0U);
}

/* ---- validation ------------------------------------------------------------------------------ */

static const char *find_selection_error(const jobq_action *action, const jobq_filter *f)
{
    const bool has_filter = action->all || f->queue || f->reason || jobq__filter_tests_jobs(f);

    if (action->ids && action->id_count == 0)
        return "ids: the list is empty; omit it to select by a filter";
    if (action->ids)
        return has_filter || action->kind == JOBQ_ACTION_CANCEL
                   ? "specify either ids or a filter, not both"
                   : NULL;
    if (action->step)
        return "step needs the id of one job, and excludes fresh";
    if (has_filter || (f->state && strcmp(f->state, "any") != 0))
        return NULL;
    return "specify ids, a filter (queue, state, name, tag, group, reason, age or search), or the "
           "option \"all\"";
}

/* Returns the states that the action needs, unless they are selected. */
static const char *find_state_error(const jobq_action *action, const jobq__selection *selection)
{
    const unsigned states = selection->states;

    if (action->kind == JOBQ_ACTION_DELETE)
        return states == ONLY_RESERVED ? "a deletion needs another state than reserved" : NULL;
    if (action->kind == JOBQ_ACTION_CANCEL && action->hard)
        return states & ONLY_RESERVED ? NULL : "hard needs the state reserved or any";
    if (action->kind == JOBQ_ACTION_CANCEL)
        return states ? NULL : "only waiting and reserved jobs can be cancelled";
    if (states == ONLY_DELAYED)
        return action->fresh || action->step ? "fresh and step need the state dead" : NULL;
    return selection->filter.state && states != JOBQ__ONLY_DEAD
               ? "a retry needs the state dead or delayed"
               : NULL;
}

static unsigned default_states(const jobq_action *action)
{
    if (action->kind == JOBQ_ACTION_CANCEL)
        return JOBQ__ANY_WAITING;
    if (!action->ids || action->fresh || action->step)
        return JOBQ__ONLY_DEAD;
    return JOBQ__ONLY_DEAD | (action->kind == JOBQ_ACTION_RETRY ? ONLY_DELAYED : ONLY_DONE);
}

static int select_jobs(const jobq_filter *filter, const jobq_action *action, jobq__selection *out)
{
    const jobq_filter *f = &out->filter;
    const int rc = jobq__selection_parse(filter, default_states(action), out);
    const char *error;

    if (rc < 0)
        return rc;
    if (action->kind == JOBQ_ACTION_CANCEL)
        out->states &= JOBQ__ANY_WAITING | ONLY_RESERVED;
    /* Cancelled jobs would otherwise outlast every pruning. */
    if (action->kind == JOBQ_ACTION_DELETE && !f->state && !f->reason && !f->key)
        out->reason = 0;
    if ((error = find_selection_error(action, f)) != NULL)
        return jobq__error_set(JOBQ_EINVAL, "%s", error);
    if ((error = find_state_error(action, out)) != NULL)
        return jobq__error_invalid("state", "%s, got %s", error, f->state ? f->state : "none");
    return 0;
}

/* ---- jobs that are selected by id ------------------------------------------------------------ */

static int64_t apply_to_ids(jobq_queue *queue, const jobq_action *a, unsigned states,
                            unsigned flags)
{
    int64_t affected;

    if (a->kind == JOBQ_ACTION_DELETE)
        return jobq_queue_delete_ids(queue, a->ids, a->id_count, states & ~(unsigned)ONLY_RESERVED,
                                     a->dry_run, a->results);
    if (states == ONLY_DELAYED)
        return jobq_queue_run_now(queue, a->ids, a->id_count, a->dry_run, a->results);
    affected = jobq_queue_retry_from_step(queue, a->ids, a->id_count, a->step, flags, a->results);
    for (size_t i = 0; i < a->id_count && affected >= 0 && states & ONLY_DELAYED; i++)
        if (a->results[i] == JOBQ_ENOTFOUND) {
            const int64_t rc = jobq_queue_run_now(queue, &a->ids[i], 1, a->dry_run, &a->results[i]);

            affected = rc < 0 ? rc : affected + rc;
        }
    return affected;
}

/* ---- jobs that are selected by a filter ------------------------------------------------------ */

typedef struct {
    jobq_queue *queue;
    jobq_action *action;
    unsigned states;
    char ids[BATCH_SIZE][JOBQ_ID_SIZE]; /* found, but not yet passed to the store */
    size_t count;
} batch;

static int flush(batch *b)
{
    const char *ids[BATCH_SIZE];
    int results[BATCH_SIZE];
    jobq_action *action = b->action, by_id = *action;
    int64_t affected;

    for (size_t i = 0; i < b->count; i++)
        ids[i] = b->ids[i];
    by_id.ids = ids;
    by_id.id_count = b->count;
    by_id.results = results;
    b->count = 0;
    affected = apply_to_ids(b->queue, &by_id, b->states, retry_flags(action));
    if (affected < 0)
        return (int)affected;
    action->affected += affected;
    for (size_t i = 0; i < by_id.id_count; i++) {
        /* JOBQ_ENOTFOUND means that the job no longer matches. */
        action->skipped += results[i] < 0 && results[i] != JOBQ_ENOTFOUND;
        if (results[i] == JOBQ_EEXISTS && b->states == JOBQ__ONLY_DEAD)
            memcpy(action->conflict_id, ids[i], JOBQ_ID_SIZE);
    }
    return jobq__report_progress(action->progress, action->user_data, action->affected);
}

static int cancel_job(jobq_queue *queue, jobq_action *action, jobq_slice id)
{
    const int rc = action->dry_run ? 0 : jobq_queue_cancel(queue, id.p, id.n, action->hard);

    if (rc < 0)
        return rc == JOBQ_ENOTFOUND ? 0 : rc;
    return jobq__report_progress(action->progress, action->user_data, ++action->affected);
}

static int add_job(batch *b, const jobq_record *job)
{
    if (job->state == JOBQ_RESERVED) {
        b->action->skipped++;
        return 0;
    }
    jobq__format(b->ids[b->count++], JOBQ_ID_SIZE, "%s", (const char *)job->id.p);
    return b->count == BATCH_SIZE ? flush(b) : 0;
}

static int apply_to_matches(batch *b, const jobq__selection *selection)
{
    jobq_action *action = b->action;
    const jobq_scan_options options = {.after = action->after, .budget_ms = action->budget_ms};
    const jobq_info *job;
    jobq_scan *scan;
    int scan_rc,
        rc = jobq__scan_open(b->queue, selection, &options, /* is_for_action */ true, &scan);

    if (rc < 0)
        return rc;
    while (rc == 0 && (job = jobq_scan_next(scan)) != NULL) {
        rc = action->kind == JOBQ_ACTION_CANCEL ? cancel_job(b->queue, action, job->record->id)
                                                : add_job(b, job->record);
        if (b->count == 0)
            jobq__scan_check_budget(scan);
    }
    scan_rc = jobq_scan_finish(scan, &action->scan);
    rc = rc < 0 ? rc : scan_rc;
    return rc == 0 && b->count > 0 ? flush(b) : rc;
}

int jobq_queue_apply(jobq_queue *queue, const jobq_filter *filter, jobq_action *action)
{
    jobq__selection selection;
    batch *b;
    int rc = select_jobs(filter, action, &selection);

    action->affected = action->skipped = 0;
    if (rc == 0 && action->ids) {
        const int64_t count = apply_to_ids(queue, action, selection.states, retry_flags(action));

        action->affected = count < 0 ? 0 : count;
        return count < 0 ? (int)count : 0;
    }
    if (rc == 0 && action->until_ms == 0) {
        /* Pushes that the store has deferred count as earlier ones. */
        rc = jobq__deferred_apply(queue->store, jobq__slice_text(selection.filter.queue));
        rc = jobq__count_if_failed(queue,
                                   rc < 0 ? rc : jobq__store_now(queue->store, &action->until_ms));
    }
    if (rc < 0)
        return rc;
    if ((b = jobq__zalloc(sizeof(*b))) == NULL)
        return jobq__error_nomem();
    b->queue = queue;
    b->action = action;
    b->states = selection.states;
    selection.until_ms = action->until_ms;
    if ((rc = apply_to_matches(b, &selection)) == 0)
        jobq__error_clear();
    jobq__free(b);
    return rc;
}

/* SPDX-License-Identifier: MIT
 *
 * Implements "jobqueue retry" with a filter: scans for the matching dead or delayed jobs, and
 * passes them to the "retrier" (retrier.h), which checks them and sends them to the store.
 *
 * The jobs of a "group", such as one customer's, must be retried in the order of their pushes, but
 * the stores do not list them in that order. Jobs with a group are therefore collected, and are
 * sorted and retried after the scan. Usually one call of jobq__retry_matches does all this.
 *
 * A call with a time budget may stop early, and return a cursor for the next call. The cursor
 * cannot hold the collected jobs, so they must be read again. Suppose that A1, A2 and A3 were
 * pushed to one group in that order, and that X and Y have no group:
 *
 *     call  phase at its start         reads                      retries
 *     1     SCANNING                   A3, X; time is up          X
 *     2     SCANNING_GROUPS_PENDING    A1, Y, A2; the scan ends   Y
 *     3     GROUPS                     all, despite the budget    A1, A2; time is up
 *     4     GROUPS                     all, despite the budget    those after A2, which is A3
 */
#include "api/admin/retry_filter.h"

#include <jobqueue/sys/array.h>
#include <string.h>

#include "api/admin/retrier.h"
#include "api/admin/retry.h"
#include "core/job/info.h"
#include "util/clock.h"
#include "util/str.h"

/* For jobs without a group, push order is desirable but not required. To bound memory, they are
 * sorted and retried in portions of at most this many. */
enum { MAX_UNGROUPED = 50000 };

enum {
    PHASE_SCANNING,                /* the first scan */
    PHASE_SCANNING_GROUPS_PENDING, /* the same, but PHASE_GROUPS must follow */
    PHASE_GROUPS                   /* retrying the jobs with a group */
};

/* The results of a phase, besides error codes. */
enum { FINISHED = 0, NEEDS_ANOTHER_CALL = 1 };

typedef struct {
    jobq__retrier retrier;
    jobq__retry_list grouped, ungrouped;
    int64_t phase;                           /* PHASE_* */
    char scan_cursor[JOBQ_SCAN_CURSOR_SIZE]; /* of the first scan; "" at its start and end */
    /* In PHASE_GROUPS, the sort key of the last job that was handled: */
    int64_t last_enqueued_at_ms, last_sequence;
    char last_id[JOBQ_SCAN_CURSOR_SIZE];
} filter_retry;

/* Suppose that the job Order has started the child job Bill, and both are dead. Bill can run only
 * while Order waits for it, so the retrier asks here whether this command retries Order (`job`)
 * too. Order does not come from the scan, which would have tested its state, queue and reason. */
static bool filter_selects_parent(const void *context, const jobq_info *job)
{
    const jobq__action_run *run = context;
    const jobq__selection *selection = &run->selection;
    const uint8_t reason = job->record->reason;

    if (selection->states != JOBQ__ONLY_DEAD)
        return false;
    if (selection->filter.queue && strcmp(selection->filter.queue, job->record->queue.p) != 0)
        return false;
    if (selection->reason == JOBQ_REASON_ANY_FAILURE) {
        if (reason == JOBQ_REASON_CANCELLED)
            return false;
    } else if (selection->reason && selection->reason != reason) {
        return false;
    }
    return jobq__selection_matches(selection, job, run->queue->store) > 0;
}

/* Whether the job must wait for the end of the scan, to be retried in push order.
 *
 * If Order has a unique key, its retry can fail. It is then Bill's required_ancestor, and must be
 * retried first. If the scan takes several calls and Bill has no group, PHASE_GROUPS leaves Bill
 * out, and Order retries it when it runs. */
static bool needs_push_order(const jobq_action *action, const jobq_info *job,
                             const jobq__retry_item *item)
{
    if (item->required_ancestor)
        return true;
    /* A dry run only counts the jobs, so their order does not matter. */
    return jobq_info_text(job, JOBQ_INFO_GROUP, NULL) && !action->dry_run;
}

/* Handles a job of the first scan. Jobs with a group are only collected. The others are retried
 * whenever enough of them have accumulated. */
static int collect_or_retry(void *context, const jobq_info *job)
{
    filter_retry *call = context;
    const jobq_action *action = call->retrier.run->action;
    /* A dry run gains nothing from large portions, and a call with a time budget could not send
     * them in time. */
    const size_t limit = action->budget_ms || action->dry_run ? JOBQ__ACTION_BATCH : MAX_UNGROUPED;
    jobq__retry_item item;
    int rc = jobq__retrier_check(&call->retrier, job, &item);

    if (rc < 0)
        return rc;
    if (needs_push_order(action, job, &item))
        return jobq__retry_list_append(&call->grouped, item);
    rc = jobq__retry_list_append(&call->ungrouped, item);
    if (rc == 0 && call->ungrouped.count == limit)
        rc = jobq__retrier_send_all(&call->retrier, &call->ungrouped);
    return rc;
}

/* In PHASE_GROUPS, collects a job with a group unless an earlier call has handled it. */
static int add_remaining_grouped(void *context, const jobq_info *job)
{
    filter_retry *call = context;
    const jobq__retry_item last = {.enqueued_at_ms = call->last_enqueued_at_ms,
                                   .sequence = call->last_sequence,
                                   .id = call->last_id};
    const jobq__retry_item item = jobq__retry_item_of(job->record);

    if (!jobq_info_text(job, JOBQ_INFO_GROUP, NULL) || jobq__retry_item_compare(&item, &last) <= 0)
        return 0;
    return jobq__retrier_check_and_append(&call->retrier, &call->grouped, job, NULL);
}

/* Retries the grouped jobs in push order.
 *
 * Reading the jobs may have used up the time budget, and the next call must read them all again. To
 * make progress, a call that has read for 3 seconds also retries for at least 3 seconds. */
static int retry_grouped(filter_retry *call)
{
    const jobq__action_run *run = call->retrier.run;
    const int64_t now_ms = jobq__clock_mono_ms();
    const int64_t earliest_end_ms = now_ms + (now_ms - run->started_ms);
    jobq__retry_item *jobs = jobq__retry_list_sort(&call->grouped);

    call->phase = PHASE_GROUPS;
    for (size_t done = 0; done < call->grouped.count;) {
        const int handled =
            jobq__retrier_send_batch(&call->retrier, jobs + done, call->grouped.count - done);

        if (handled < 0)
            return handled;
        done += (size_t)handled;
        call->last_enqueued_at_ms = jobs[done - 1].enqueued_at_ms;
        call->last_sequence = jobs[done - 1].sequence;
        jobq__format(call->last_id, sizeof(call->last_id), "%s", jobs[done - 1].id);
        if (jobq__action_is_out_of_time(run) && jobq__clock_mono_ms() >= earliest_end_ms)
            return done < call->grouped.count ? NEEDS_ANOTHER_CALL : FINISHED;
    }
    return FINISHED;
}

static int continue_groups(filter_retry *call)
{
    jobq__action_run *run = call->retrier.run;
    char from_start[JOBQ_SCAN_CURSOR_SIZE] = "";
    const int rc = jobq__action_scan(run, &run->selection, /* has_budget */ false, from_start,
                                     add_remaining_grouped, call);

    return rc < 0 ? rc : retry_grouped(call);
}

static int continue_first_scan(filter_retry *call)
{
    jobq__action_run *run = call->retrier.run;
    const bool is_first_call = run->action->after == NULL;
    int rc = jobq__action_scan(run, &run->selection, /* has_budget */ true, call->scan_cursor,
                               collect_or_retry, call);
    const bool is_scan_complete = call->scan_cursor[0] == '\0';

    if (rc < 0)
        return rc;
    rc = jobq__retrier_send_all(&call->retrier, &call->ungrouped);
    if (rc < 0)
        return rc;
    if (is_first_call && is_scan_complete)
        return retry_grouped(call);

    /* This call has seen only some of the matches, so it leaves the grouped jobs to
     * PHASE_GROUPS. */
    if (call->grouped.count > 0)
        call->phase = PHASE_SCANNING_GROUPS_PENDING;
    if (is_scan_complete && call->phase == PHASE_SCANNING_GROUPS_PENDING) {
        call->phase = PHASE_GROUPS;
        return NEEDS_ANOTHER_CALL;
    }
    return is_scan_complete ? FINISHED : NEEDS_ANOTHER_CALL;
}

/* Restores the position at which the previous call stopped, continues, and saves the new position
 * if work remains. A position has three numbers and one string: last_id in PHASE_GROUPS, and
 * scan_cursor before it. */
static int continue_retry(filter_retry *call)
{
    jobq__action_run *run = call->retrier.run;
    int64_t *const numbers[] = {&call->phase, &call->last_enqueued_at_ms, &call->last_sequence};
    char string[JOBQ_SCAN_CURSOR_SIZE] = "";
    int rc = jobq__action_restore_cursor(run, numbers, JOBQ_ARRAY_LENGTH(numbers), string);

    if (rc < 0)
        return rc;
    if (call->phase == PHASE_GROUPS) {
        memcpy(call->last_id, string, sizeof(string));
        rc = continue_groups(call);
    } else {
        memcpy(call->scan_cursor, string, sizeof(string));
        rc = continue_first_scan(call);
    }
    if (rc != NEEDS_ANOTHER_CALL)
        return rc;
    jobq__action_save_cursor(run, numbers, JOBQ_ARRAY_LENGTH(numbers),
                             call->phase == PHASE_GROUPS ? call->last_id : call->scan_cursor);
    return 0;
}

int jobq__retry_matches(jobq__action_run *run)
{
    filter_retry call = {.retrier = {.run = run,
                                     .checker = {.queue = run->queue,
                                                 .flags = jobq__retry_flags(run->action),
                                                 .is_selected = filter_selects_parent,
                                                 .context = run}}};
    const int rc = continue_retry(&call);

    /* `conflict_id` names a job whose unique key was taken. It is reported only if no job was
     * skipped for another reason. */
    if (call.retrier.conflicts < run->action->skipped)
        run->action->conflict_id[0] = '\0';
    jobq__retry_list_clear(&call.grouped);
    jobq__retry_list_clear(&call.ungrouped);
    return rc;
}

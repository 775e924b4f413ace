/* SPDX-License-Identifier: MIT
 *
 * Implements jobq_queue_clear, which deletes the waiting jobs of a queue. An interrupted call can
 * safely be repeated.
 *
 * 1. The store deletes most jobs in bulk, page by page. It may leave jobs that another transaction
 *    has locked, that a worker has prefetched, or whose attachments must be examined.
 * 2. An ordinary deletion by filter handles those. It handles all jobs if a deletion listener must
 *    be told of them.
 */
#include <jobqueue/control.h>
#include <jobqueue/filter.h>
#include <string.h>

#include "api/actions/action_run.h"
#include "api/inspect/list.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/aside.h"
#include "util/error.h"
#include "util/str.h"

enum { CLEAR_PAGE = 500 };

/* Step 1. Sets action->until_ms to the time at which it began, so that step 2 spares the jobs that
 * are pushed later. */
static int delete_in_bulk(jobq_queue *queue, jobq_slice name, jobq_action *action)
{
    /* Attachments may include pending undos. */
    jobq_clear_params page = {
        .queue = name, .limit = CLEAR_PAGE, .keeps_attached = !action->without_undo, .more = true};
    int rc = jobq__deferred_apply(queue->store, name);

    if (rc >= 0)
        rc = jobq__store_now(queue->store, &action->until_ms);
    rc = jobq__count_if_failed(queue, rc);
    while (rc == 0 && page.more) {
        rc = jobq__store_clear(queue->store, &page);
        if (rc < 0)
            return jobq__count_if_failed(queue, rc);
        action->affected += (int64_t)page.cleared;
        rc = jobq__report_progress(action->progress, action->user_data, action->affected);
    }
    return rc;
}

/* Step 2. */
static int delete_remaining(jobq_queue *queue, jobq_slice name, jobq_action *action)
{
    char queue_name[JOBQ__QUEUE_SIZE];
    const jobq_filter filter = {.size = sizeof(filter), .queue = queue_name, .state = "waiting"};

    jobq__format(queue_name, sizeof(queue_name), "%.*s", (int)name.n, (const char *)name.p);
    return jobq__action_continue(queue, &filter, action);
}

int jobq_queue_clear_with(jobq_queue *queue, const char *name, size_t n, jobq_action *action)
{
    const jobq_slice queue_name = jobq__slice(name, n);
    int rc;

    jobq__error_clear();
    action->kind = JOBQ_ACTION_DELETE;
    rc = jobq__check_queue(name, n);
    if (rc == 0 && !queue->deletion_listener)
        rc = delete_in_bulk(queue, queue_name, action);
    rc = rc < 0 ? rc : delete_remaining(queue, queue_name, action);

    if (rc == 0)
        rc = jobq__count_if_failed(queue, jobq__aside_delete_unreadable(queue->store, queue_name));

    /* Flows must learn that their jobs are gone, even if the queue has no worker. */
    if (rc == 0 && action->affected > 0)
        jobq__coordinator_catch_up(queue->store, queue_name,
                                   JOBQ__CATCH_UP_MS * (1 + action->affected / CLEAR_PAGE));
    return rc < 0 ? rc : jobq__action_result(action);
}

int64_t jobq_queue_clear(jobq_queue *queue, const char *name, size_t n,
                         int (*progress)(void *user_data, int64_t done), void *user_data)
{
    jobq_action action = {.progress = progress, .user_data = user_data};
    const int rc = jobq_queue_clear_with(queue, name, n, &action);

    return rc < 0 ? rc : action.affected;
}

/* SPDX-License-Identifier: MIT
 *
 * Finds out which queues are paused, for display by "jobqueue workers" and "jobqueue top". The
 * store has one entry per paused queue, and one without a queue name for the global pause.
 */
#include "console/cmd/pauses.h"

#include "core/pauses.h"

int jobq__pauses_fetch(jobq__cli *cli, jobq__pauses *out)
{
    jobq_control request = {.action = JOBQ_CONTROL_READ, .out = &out->memory};
    int rc;

    *out = (jobq__pauses){0};
    rc = jobq__count_if_failed(cli->queue, jobq__store_control(cli->queue->store, &request));
    out->first = request.pauses;
    return rc;
}

bool jobq__pauses_is_paused(const jobq__pauses *pauses, const char *queue)
{
    return jobq__pause_until(pauses->first, jobq__slice_text(queue), /* ignore_global */ false) !=
           JOBQ__NOT_PAUSED;
}

bool jobq__pauses_has_entry(const jobq__pauses *pauses, const char *queue)
{
    for (const jobq_pause *p = pauses->first; !queue && p; p = p->next)
        if (!p->queue.p)
            return true;
    return queue && jobq__pause_until(pauses->first, jobq__slice_text(queue),
                                      /* ignore_global */ true) != JOBQ__NOT_PAUSED;
}

void jobq__pauses_free(jobq__pauses *pauses)
{
    jobq__batch_free(&pauses->memory);
    pauses->first = NULL;
}

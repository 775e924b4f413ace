/* SPDX-License-Identifier: MIT
 *
 * Reads the store's active pauses for the workers and top commands.
 */
#include "console/cmd/pauses.h"

#include "core/pauses.h"

int jobq__pauses_fetch(jobq__cli *cli, jobq__pauses *out)
{
    jobq_control c = {.action = JOBQ_CONTROL_READ, .out = &out->batch};
    int rc;

    *out = (jobq__pauses){0};
    rc = jobq__queue_count_error(cli->queue, jobq__store_control(cli->queue->store, &c));
    out->first = c.pauses;
    return rc;
}

bool jobq__pauses_affect(const jobq__pauses *pauses, const char *queue)
{
    return jobq__pause_until(pauses->first, jobq__slice_text(queue), false) != JOBQ__NOT_PAUSED;
}

bool jobq__pauses_contain(const jobq__pauses *pauses, const char *queue)
{
    for (const jobq_pause *p = pauses->first; !queue && p; p = p->next)
        if (!p->queue.p)
            return true;
    return queue &&
           jobq__pause_until(pauses->first, jobq__slice_text(queue), true) != JOBQ__NOT_PAUSED;
}

void jobq__pauses_free(jobq__pauses *pauses)
{
    jobq__batch_free(&pauses->batch);
    pauses->first = NULL;
}

/* SPDX-License-Identifier: MIT
 *
 * Reads and frees the state of an erasure (see erasure.h).
 */
#include "api/admin/erasure.h"

bool jobq__erasure_keeps_job(jobq__erasure *e, jobq_slice id)
{
    for (int reason = 0; reason < JOBQ__KEPT_REASONS; reason++)
        if (jobq__id_set_has(&e->kept[reason], id))
            return true;
    return false;
}

bool jobq__erasure_has_job(jobq__erasure *e, jobq_slice id)
{
    return (jobq__id_set_has(&e->matched, id) || jobq__id_set_has(&e->in_flows, id) ||
            jobq__id_set_has(&e->derived, id)) &&
           !jobq__erasure_keeps_job(e, id);
}

void jobq__erasure_reset_round(jobq__erasure *e)
{
    for (int reason = 0; reason < JOBQ__KEPT_REASONS; reason++)
        jobq__id_set_free(&e->kept[reason]);
    jobq__id_set_free(&e->undecided);
    e->keeps_selected_job = false;
    e->eraser_problem[0] = '\0';
    jobq__batch_free(&e->queues);
    jobq__id_set_free(&e->in_flows);
    jobq__id_set_free(&e->changed_flows);
    jobq__arena_free(&e->arena);
    e->members = NULL;
    e->flows = NULL;
    e->with_undos = NULL;
}

void jobq__erasure_free(jobq__erasure *e)
{
    jobq__erasure_reset_round(e);
    jobq__id_set_free(&e->matched);
    jobq__id_set_free(&e->derived);
    jobq__id_set_free(&e->failed_with_match);
    jobq__id_set_free(&e->argument_names);
}

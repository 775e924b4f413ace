/* SPDX-License-Identifier: MIT
 *
 * Queries and frees the state of an erasure, which deletes one person's jobs with the data derived
 * from them (erase.c). The state consists mostly of sets of job ids, which erasure.h describes.
 */
#include "api/admin/erasure.h"

bool jobq__erasure_keeps_job(jobq__erasure *erasure, jobq_slice id)
{
    for (int reason = 0; reason < JOBQ__KEPT_REASONS; reason++)
        if (jobq__id_set_has(&erasure->kept[reason], id))
            return true;
    return false;
}

/* Whether the job is to be erased: it matches, a flow's copy of it matches, or it derives from a
 * matching job, and there is no reason to keep it. */
bool jobq__erasure_has_job(jobq__erasure *erasure, jobq_slice id)
{
    return (jobq__id_set_has(&erasure->matched, id) || jobq__id_set_has(&erasure->in_flows, id) ||
            jobq__id_set_has(&erasure->derived, id)) &&
           !jobq__erasure_keeps_job(erasure, id);
}

/* An erasure makes up to two passes ("rounds") over the store. This frees the data of one pass. The
 * sets that jobq__erasure_free frees in addition grow over both. */
void jobq__erasure_reset_round(jobq__erasure *erasure)
{
    for (int reason = 0; reason < JOBQ__KEPT_REASONS; reason++)
        jobq__id_set_free(&erasure->kept[reason]);
    jobq__id_set_free(&erasure->undecided);
    erasure->keeps_selected_job = false;
    erasure->eraser_problem[0] = '\0';
    jobq__batch_free(&erasure->queues);
    jobq__id_set_free(&erasure->in_flows);
    jobq__id_set_free(&erasure->changed_flows);
    jobq__arena_free(&erasure->arena);
    /* These lists were in the arena. */
    erasure->members = NULL;
    erasure->flows = NULL;
    erasure->with_undos = NULL;
}

void jobq__erasure_free(jobq__erasure *erasure)
{
    jobq__erasure_reset_round(erasure);
    jobq__id_set_free(&erasure->matched);
    jobq__id_set_free(&erasure->derived);
    jobq__id_set_free(&erasure->failed_with_match);
    jobq__id_set_free(&erasure->argument_names);
}

/* SPDX-License-Identifier: MIT
 *
 * Reads and frees the state of an erasure (see erasure.h).
 *
 * An erasure deletes one person's jobs in all states, with the data derived from them (erase.c).
 */
#include "api/admin/erasure.h"

bool jobq__erasure_keeps_job(jobq__erasure *erasure, jobq_slice id)
{
    for (int reason = 0; reason < JOBQ__KEPT_REASONS; reason++)
        if (jobq__id_set_has(&erasure->kept[reason], id))
            return true;
    return false;
}

bool jobq__erasure_has_job(jobq__erasure *erasure, jobq_slice id)
{
    return (jobq__id_set_has(&erasure->matched, id) || jobq__id_set_has(&erasure->in_flows, id) ||
            jobq__id_set_has(&erasure->derived, id)) &&
           !jobq__erasure_keeps_job(erasure, id);
}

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

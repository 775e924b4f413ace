/* SPDX-License-Identifier: MIT
 *
 * Queries and frees the state of an erasure. An erasure deletes one person's jobs, for example
 * those with the tag user:42 after a GDPR request. erase.c searches the store and sorts the ids
 * that it finds into sets (erasure.h). The functions here use those sets to say what happens to a
 * job.
 */
#include "api/admin/erasure.h"

/* Whether the job must stay, for example because its payload also contains other people's jobs. */
bool jobq__erasure_keeps_job(jobq__erasure *erasure, jobq_slice id)
{
    for (int reason = 0; reason < JOBQ__KEPT_REASONS; reason++)
        if (jobq__id_set_has(&erasure->kept[reason], id))
            return true;
    return false;
}

/* Whether the job is to be erased. Unless it must stay, that is so if it is in one of these sets:
 * - matched: it matches the operator's filter.
 * - in_flows: its chain, batch or graph has stored a payload or result for it that matches.
 * - derived: it is a child job or callback of such a job. */
bool jobq__erasure_erases_job(jobq__erasure *erasure, jobq_slice id)
{
    return (jobq__id_set_has(&erasure->matched, id) || jobq__id_set_has(&erasure->in_flows, id) ||
            jobq__id_set_has(&erasure->derived, id)) &&
           !jobq__erasure_keeps_job(erasure, id);
}

bool jobq__erasure_copy_slice(jobq__erasure *erasure, jobq_slice *bytes)
{
    if (!bytes->p)
        return true;
    *bytes = jobq__arena_slice(&erasure->arena, bytes->p, bytes->n);
    return bytes->p != NULL;
}

/* Frees the data of one pass ("round") over the store. If workers are running, an erasure makes a
 * second pass to remove what they have stored during the first. */
void jobq__erasure_reset_round(jobq__erasure *erasure)
{
    for (int reason = 0; reason < JOBQ__KEPT_REASONS; reason++)
        jobq__id_set_free(&erasure->kept[reason]);
    jobq__id_set_free(&erasure->undecided);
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

/* Also frees the sets that are carried over from one pass to the next. */
void jobq__erasure_free(jobq__erasure *erasure)
{
    jobq__erasure_reset_round(erasure);
    jobq__id_set_free(&erasure->matched);
    jobq__id_set_free(&erasure->derived);
    jobq__id_set_free(&erasure->error_copies);
    jobq__id_set_free(&erasure->argument_names);
}

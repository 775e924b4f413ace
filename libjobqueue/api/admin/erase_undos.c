/* SPDX-License-Identifier: MIT
 *
 * Decides which jobs an erasure (the deletion of one person's data, erase.c) must keep because
 * their effects may still have to be compensated.
 *
 * A handler can register an "undo" for a step of its work, such as a refund for a charge. The undo
 * runs if the job fails for good, as in a saga, and is "pending" as long as it may be needed. It
 * relies on the job's parent and child jobs, so the whole tree of jobs is kept.
 *
 * This file first lists every job that has pending undos, with the root of its tree. A job that
 * would be erased is then kept if it has one of those roots.
 */
#include "api/admin/erase_undos.h"

#include <string.h>

#include "core/job/info.h"
#include "orchestration/flows/format.h"
#include "orchestration/steps/undos.h"
#include "util/error.h"
#include "util/str.h"

enum { MAX_DEPTH = 1000 }; /* reused ids can form a cycle of parents */

typedef struct jobq__job_with_undos {
    struct jobq__job_with_undos *next;
    char id[JOBQ_ID_SIZE], root[JOBQ_ID_SIZE];
} job_with_undos;

/* Reads the id of the job's parent. Child jobs form a batch (a "flow"), whose summary record names
 * the parent. Returns 0, JOBQ_ENOTFOUND if the job has no parent, or another error code. `id_out`
 * stays unchanged if there is no parent. */
static int read_parent_id(jobq__store *store, const jobq_info *job, char id_out[JOBQ_ID_SIZE])
{
    jobq__flow_summary summary;
    jobq__txn txn;
    int rc = JOBQ_ENOTFOUND;

    if (!jobq_info_text(job, JOBQ_INFO_FLOW_ID, NULL))
        return JOBQ_ENOTFOUND;
    jobq__txn_init(&txn, store, job->header.flow.home); /* the queue that stores the flow */
    if (jobq__flow_summary_get(&txn, job->header.flow.id, &summary) && summary.parent.p) {
        jobq__format(id_out, JOBQ_ID_SIZE, "%.*s", (int)summary.parent.n,
                     (const char *)summary.parent.p);
        rc = 0;
    }
    rc = txn.error ? txn.error : rc;
    jobq__txn_free(&txn);
    return rc;
}

/* Writes the id of the job's topmost ancestor, or its own id if it has no parent. */
static int find_root(const jobq__erasure *erasure, const jobq_info *job, char id_out[JOBQ_ID_SIZE])
{
    int rc;

    jobq__format(id_out, JOBQ_ID_SIZE, "%.*s", (int)job->record->id.n,
                 (const char *)job->record->id.p);

    /* Each call replaces the id with its parent's, until there is no parent or that is deleted. */
    rc = read_parent_id(erasure->store, job, id_out);
    for (int depth = 0; rc == 0 && depth < MAX_DEPTH; depth++) {
        jobq_info *parent = NULL;

        rc = jobq_queue_find(erasure->run->queue, id_out, strlen(id_out), &parent);
        rc = rc < 0 ? rc : read_parent_id(erasure->store, parent, id_out);
        jobq_info_free(parent);
    }
    return rc == JOBQ_ENOTFOUND ? 0 : rc;
}

/* Adds the job to erasure->with_undos if it has pending undos. */
static int add_if_has_undos(void *context, const jobq_info *job)
{
    jobq__erasure *erasure = context;
    jobq_batch memory = {0};
    jobq__undos undos;
    job_with_undos *found;
    const int rc = jobq__undos_read(erasure->store, job->record, &memory, &undos);

    jobq__batch_free(&memory);
    if (rc < 0 || undos.pending == 0)
        return rc;
    found = jobq__arena_alloc(&erasure->arena, sizeof(*found));
    if (!found)
        return jobq__error_nomem();
    jobq__format(found->id, sizeof(found->id), "%s", (const char *)job->record->id.p);
    found->next = erasure->with_undos;
    erasure->with_undos = found;
    return find_root(erasure, job, found->root);
}

int jobq__erasure_find_undos(jobq__erasure *erasure)
{
    const jobq__selection not_done = {.states = JOBQ_ANY_STATE & ~(unsigned)JOBQ__ONLY_DONE};
    char cursor[JOBQ_SCAN_CURSOR_SIZE] = "";

    if (erasure->run->action->without_undo) /* the operator has chosen to drop the undos */
        return 0;
    return jobq__action_scan(erasure->run, &not_done, /* has_budget */ false, cursor,
                             add_if_has_undos, erasure);
}

/* Returns 1 if the job must stay, 0 if not, or an error code. The jobs that have the undos and
 * those that are only in their tree go into separate sets, which are reported separately. */
int jobq__erasure_keep_for_undos(jobq__erasure *erasure, const jobq_info *job)
{
    jobq__id_set *undo_owners = &erasure->kept[JOBQ__KEPT_HAS_UNDOS];
    jobq__id_set *relatives = &erasure->kept[JOBQ__KEPT_NEEDED_BY_UNDOS];
    char root[JOBQ_ID_SIZE] = "";
    bool must_stay = false;
    int rc;

    if (!erasure->with_undos)
        return 0;
    rc = find_root(erasure, job, root);

    for (const job_with_undos *owner = erasure->with_undos; owner && rc == 0; owner = owner->next) {
        if (strcmp(owner->root, root) != 0)
            continue;
        must_stay = true;
        if (!jobq__id_set_has(undo_owners, jobq__slice_text(owner->id)))
            rc = jobq__id_set_add(undo_owners, jobq__slice_text(owner->id));
    }
    if (rc == 0 && must_stay && !jobq__id_set_has(undo_owners, job->record->id))
        rc = jobq__id_set_add(relatives, job->record->id);
    return rc < 0 ? rc : must_stay;
}

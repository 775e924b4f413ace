/* SPDX-License-Identifier: MIT
 *
 * The memory driver's checks for `jobqueue doctor`. The audit verifies that every job is in exactly
 * one state. A job has a single state field here, so the only possible inconsistency is a
 * reservation without a worker.
 */
#include "driver/cursor.h"
#include "driver/memory/memory.h"
#include "driver/output.h"

static int check_job(jobq_audit *a, const mem_job *job, jobq_orphan_record ***link)
{
    jobq_slice id;

    if (job->state != JOBQ_RESERVED || job->worker) {
        a->seen[job->state]++;
        return 0;
    }
    id = jobq_batch_copy(a->out, job->id.p, job->id.n);
    return id.p ? jobq__orphan_add(a, link, id, /* seq */ 0, 1u << job->state, /* ownerless */ true)
                : jobq__error_nomem();
}

int jobq__memory_audit(void *handle, jobq_audit *a)
{
    const mem_store *store = handle;
    jobq__cursor cursor;
    jobq_orphan_record **link = &a->orphans;
    size_t checked = 0;
    int rc = jobq__cursor_read(a->after, &cursor);

    a->orphans = NULL;
    a->next = jobq__slice(NULL, 0);
    memset(a->seen, 0, sizeof(a->seen));
    for (const mem_job *job = store->first; job && rc == 0; job = job->next) {
        if (job->seq <= cursor.part[2] || !jobq__slice_equal(job->queue, a->queue))
            continue;
        if (checked++ == a->limit)
            return jobq__cursor_write(cursor.part, a->out, &a->next);
        rc = check_job(a, job, &link);
        cursor.part[2] = job->seq;
    }
    return rc;
}

int jobq__memory_diagnose(void *handle, jobq_diagnose_params *e)
{
    (void)handle;
    return jobq__add_finding(e, JOBQ_DIAGNOSE_NOTE, "durability",
                             "use SQLite or a database server for jobs that must not be lost",
                             "jobs are stored in this process's memory and are lost when it exits");
}

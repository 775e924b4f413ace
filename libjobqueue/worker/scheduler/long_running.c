/* SPDX-License-Identifier: MIT */
#include "worker/scheduler/long_running.h"

#include "worker/scheduler/job_table.h"

static void report_in_heartbeat(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    if (inflight->is_in_running_list && inflight->is_long_running)
        return;
    inflight->is_in_running_list = inflight->is_long_running = true;
    scheduler->jobs->running_list_changed = true;
}

/* Copies only the fields that are still read after a job has started. Returns NULL if memory runs
 * out. */
static jobq_record *copy_started_record(jobq_batch *batch, const jobq_record *record)
{
    jobq_record *copy = jobq_batch_add(batch);

    if (!copy)
        return NULL;
    copy->header = jobq_batch_copy(batch, record->header.p, record->header.n);
    copy->body = jobq_batch_copy(batch, record->body.p, record->body.n);
    copy->priority = record->priority;
    if (record->group.p) {
        copy->group = jobq_batch_copy(batch, record->group.p, record->group.n);
        if (!copy->group.p)
            return NULL;
    }
    return copy->header.p && copy->body.p ? copy : NULL;
}

/* Copies a running job into a batch of its own, so that it does not keep the other jobs of its
 * fetch in memory. Does nothing if memory runs out. */
static void detach_record(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    jobq__fetch_batch *private_batch;
    const jobq_record *copy;

    if (!inflight->record || inflight->fetch->batch.count <= 1)
        return;
    private_batch = jobq__jobs_acquire_batch(scheduler);
    if (!private_batch)
        return;
    copy = copy_started_record(&private_batch->batch, inflight->record);
    if (!copy) {
        jobq__jobs_release_batch(scheduler, private_batch);
        return;
    }

    jobq__jobs_unref_batch(scheduler, inflight->fetch);
    private_batch->ref_count = 1;
    inflight->fetch = private_batch;
    inflight->record = copy;
}

void jobq__mark_long_running(jobq__scheduler *scheduler, jobq__inflight *inflight)
{
    report_in_heartbeat(scheduler, inflight);
    detach_record(scheduler, inflight);
}

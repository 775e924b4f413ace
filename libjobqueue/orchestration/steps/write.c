/* SPDX-License-Identifier: MIT
 *
 * A step that waits for the signal "approved" writes twice:
 *
 *     when                 write->record  and in the same call
 *     it begins to wait    SUSPENDED      write->awaited: wake the job when this key is written
 *     the signal has come  DONE           write->other: mark the signal's attachment as used
 */
#include "orchestration/steps/write.h"

#include <string.h>

#include "orchestration/steps/progress.h"
#include "util/error.h"

enum { OVER_LIMIT_BYTES = 65536 }; /* allowed for records without a result; see check_size */

/* A failure is stored with the number of this run, job->fence. A later run can then tell whether an
 * operator has retried the job since, in which case the step runs again. */
static void encode_record(const jobq_job *job, const jobq__step_write *write, jobq__buf *out)
{
    jobq__step_record record = *write->record;
    const bool has_failures = jobq__step_has_failed(&record) || record.failures != 0;

    if (!write->makes_no_progress)
        record.failed_in_fence = has_failures ? job->fence : 0;
    /* Once half of the space is used, stack traces are dropped to leave room for results. */
    if (job->steps->cache.stored_bytes > JOBQ__STEPS_MAX_BYTES / 2)
        record.error_trace = NULL;
    jobq__step_record_encode(out, &record);
}

/* Returns JOBQ_ELIMIT if the job's steps would be too large with a record of `size` bytes, and
 * otherwise 0. The attachments that this write replaces or deletes no longer count. */
static int check_size(const jobq_job *job, const jobq__begun_step *step, size_t size,
                      const jobq__step_write *write)
{
    const bool has_value = write->record->value.body || write->record->children.p;
    const size_t freed = jobq__step_cache_counted_size(&job->steps->cache, step->key) +
                         jobq__step_cache_counted_size(&job->steps->cache, write->other.key);
    const size_t total = job->steps->cache.stored_bytes + size - freed;

    /* If a step's result does not fit, its end must still be recorded, or it would run again. A
     * record without a value may therefore exceed the limit a little. */
    if (total <= JOBQ__STEPS_MAX_BYTES + (has_value ? 0 : OVER_LIMIT_BYTES))
        return 0;
    return jobq__error_set_subject(JOBQ_ELIMIT, step->name, strlen(step->name),
                                   "cannot store step \"%s\": the steps of job %s would have %zu "
                                   "bytes, and the limit is %d; store large data elsewhere",
                                   step->name, job->id, total, JOBQ__STEPS_MAX_BYTES);
}

/* Updates the cache and `step` after its record was written. Of a RUNNING record, only the size is
 * kept. Returns false if out of memory. */
static bool cache_record(jobq_job *job, jobq__begun_step *step, jobq_step_state state,
                         jobq_slice encoded)
{
    if (state == JOBQ_STEP_RUNNING) {
        if (!jobq__step_cache_put_size(&job->steps->cache, step->key, encoded.n))
            return false;
    } else {
        const jobq_slice *copy =
            jobq__step_cache_put(&job->steps->cache, (jobq_kv){step->key, encoded});

        if (!copy)
            return false;
        /* The record's strings must point into the cache, which outlives the caller's memory. */
        jobq__step_record_decode(*copy, &step->record);
        job->steps->has_ended_step = true;
    }
    step->is_stored = true;
    return true;
}

/* Updates the cache after send_write, which puts the step's record first in call->writes. */
static int cache_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                       const jobq_attachments *call)
{
    struct jobq__steps *steps = job->steps;
    const jobq_slice *awaited;

    if (write->record && !cache_record(job, step, write->record->state, call->writes[0].value))
        return jobq__error_nomem();
    if (write->other.key.p && !jobq__step_cache_put(&steps->cache, write->other))
        return jobq__error_nomem();

    write->awaited_value = jobq__slice(NULL, 0);
    if (!call->awaited_value.p)
        return 0;
    awaited = jobq__step_cache_put(&steps->cache, (jobq_kv){call->awaited, call->awaited_value});
    if (!awaited)
        return jobq__error_nomem();
    write->awaited_value = *awaited;
    return 0;
}

/* Stores `write` atomically, and updates the cache. `encoded` is write->record in its stored form.
 * `undo` is a further attachment to store, unless its key is NULL. */
static int send_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                      jobq_slice encoded, jobq_kv undo)
{
    struct jobq__steps *steps = job->steps;
    const bool is_progress = write->record && !write->makes_no_progress;
    unsigned char buffer[JOBQ__PROGRESS_MARKER_SIZE];
    const jobq_kv marker = jobq__steps_progress_marker(job, buffer);
    jobq_kv writes[4];
    jobq_attachments call = {.writes = writes, .awaited = write->awaited};
    int rc;

    if (write->record)
        writes[call.write_count++] = (jobq_kv){step->key, encoded};
    if (write->other.key.p)
        writes[call.write_count++] = write->other;
    if (undo.key.p)
        writes[call.write_count++] = undo;
    /* The marker preserves the reset of the tries if this process crashes (progress.h). */
    if (is_progress && marker.key.p)
        writes[call.write_count++] = marker;

    /* Each write replaces the job's awaited key. Suppose that one branch of an async handler has
     * suspended the job to wait for a signal, and a step in another branch then ends. That step's
     * write must repeat the signal's key, or the signal would not wake the job. */
    if (job->suspended && steps->awaited.n > 0)
        call.awaited = jobq__slice(steps->awaited.bytes, steps->awaited.n);
    rc = jobq__steps_call_store(job, &steps->clock, &call);
    if (rc < 0)
        return rc;
    if (is_progress)
        jobq__job_reset_tries_and_timeout(job);
    if (!job->suspended) { /* remember the key for such later writes */
        steps->awaited.n = write->awaited.n;
        if (write->awaited.n > 0)
            memcpy(steps->awaited.bytes, write->awaited.p, write->awaited.n);
    }
    return cache_write(job, step, write, &call);
}

/* Also stores an empty record for the step's undo, which tells later runs that it is pending. */
static int send_write_with_undo(jobq_job *job, jobq__begun_step *step, jobq__step_write *write,
                                jobq_slice encoded)
{
    const jobq__step_record record = {.kind = JOBQ_STEP_KIND_UNDO,
                                      .position = step->record.position};
    jobq__step_key key;
    jobq_kv undo = {.key = jobq__step_key_make(&key, JOBQ__KEY_UNDO, step->name, step->occurrence)};
    jobq__buf value = {0};
    int rc;

    jobq__step_record_encode(&value, &record);
    undo.value = jobq__slice(value.p, value.n);
    rc = value.failed ? jobq__error_nomem() : send_write(job, step, write, encoded, undo);
    if (rc == 0 && !jobq__step_cache_put(&job->steps->cache, undo))
        rc = jobq__error_nomem();
    step->must_store_undo = rc < 0;
    jobq__buf_free(&value);
    return rc;
}

int jobq__steps_write(jobq_job *job, jobq__begun_step *step, jobq__step_write *write)
{
    jobq__buf encoded = {0};
    int rc = 0;

    if (write->record) {
        encode_record(job, write, &encoded);
        rc = encoded.failed ? jobq__error_nomem() : check_size(job, step, encoded.n, write);
    }

    if (rc == 0 && step->must_store_undo)
        rc = send_write_with_undo(job, step, write, jobq__slice(encoded.p, encoded.n));
    else if (rc == 0)
        rc = send_write(job, step, write, jobq__slice(encoded.p, encoded.n), (jobq_kv){0});
    if (rc == 0 && write->record)
        jobq__steps_track_failure(job->steps, step);
    jobq__buf_free(&encoded);
    return rc;
}

int jobq__steps_write_uncached(jobq_job *job, const jobq_kv *writes, size_t count)
{
    jobq_attachments call = {.writes = writes};
    int rc = 0;

    while (rc == 0 && count > 0) {
        call.write_count = count < JOBQ_ATTACHMENT_MAX_WRITES ? count : JOBQ_ATTACHMENT_MAX_WRITES;
        rc = jobq__steps_call_store(job, &job->steps->clock, &call);
        call.writes += call.write_count;
        count -= call.write_count;
    }
    return rc;
}

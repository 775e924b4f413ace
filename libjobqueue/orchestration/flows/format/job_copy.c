/* SPDX-License-Identifier: MIT
 *
 * Finds the copies of jobs in the records of a flow (a chain, batch or graph). A request such as
 * "erase all jobs tagged customer:7" must match these too, even if the job itself is gone.
 *
 * - A "node" record has a whole job that has not been enqueued yet.
 * - A result record has a description of its job: the name, tags and arguments, encoded like a
 *   whole job.
 * - The flow's first failed job, and the parent job that waits for the flow, have such a
 *   description too. Their records therefore have the format of a result.
 *
 * A record's key consists of one byte, the flow's UUID, and a byte for the kind of record
 * (keys.h).
 */
#include "orchestration/flows/format/job_copy.h"

#include <string.h>

#include "core/job/result.h"
#include "driver/queue_tag.h"
#include "util/error.h"

/* Returns when the flow was created. The UUID in the key contains that time. */
static int64_t flow_time_of_data_key(const char *key)
{
    char flow[JOBQ_FLOW_ID_SIZE] = JOBQ__FLOW_ID_PREFIX;

    memcpy(flow + JOBQ__FLOW_PREFIX_LENGTH, key + 1, JOBQ__TAGGED_ID_LENGTH);
    return jobq__flow_id_time_ms(jobq__slice(flow, sizeof(flow) - 1));
}

/* Returns 1, 0 if the record has no job, or JOBQ_ENOMEM. */
int jobq__flow_job_decode(jobq_kv item, jobq__arena *arena, jobq__flow_job *out)
{
    enum { KIND_OFFSET = 1 + JOBQ__TAGGED_ID_LENGTH };
    const char *key = item.key.p;
    const int kind = item.key.n > KIND_OFFSET ? key[KIND_OFFSET] : 0;
    jobq__decoder record = jobq__record_open(item.value);
    jobq__decoder job;
    jobq__stored_result result;

    *out = (jobq__flow_job){0};
    if (kind == JOBQ__DATA_NODE) {
        jobq__decode_bytes(&record); /* skip the dependents; the rest is the job */
        job = record;
    } else if (kind == JOBQ__DATA_RESULT || kind == JOBQ__DATA_PARENT ||
               kind == JOBQ__DATA_FIRST_FAILURE) {
        out->stored_result = jobq__decode_rest(&record);
        if (jobq__stored_result_decode(out->stored_result, arena, &result) == JOBQ_ENOMEM)
            return jobq__error_nomem();
        job = jobq__decoder_of(result.description);
    } else {
        return 0;
    }

    out->created_at_ms = flow_time_of_data_key(key);
    jobq__decode_push(&job, &out->push);
    return !job.failed;
}

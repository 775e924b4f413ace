/* SPDX-License-Identifier: MIT */
#include "driver/sql/sql.h"
#include <jobqueue/sys/array.h>

void jobq__sql_job_values(const jobq_record *job, jobq_param out[JOBQ__SQL_JOB_VALUES])
{
    const jobq_counters *c = &job->counters;
    const bool is_admitted = job->admission & JOBQ_ADMISSION_ADMITTED;
    const int rank = jobq__sql_rank(job->priority) - (is_admitted ? 1 : 0);
    const jobq_slice strings[] = {job->id, job->name, job->unique, job->group};
    const jobq_slice blobs[] = {job->header, job->body, job->awaited, job->error,
                                job->stored_result};
    const int64_t counters[] = {c->deliveries,
                                c->failures,
                                c->crashes,
                                c->releases,
                                c->stalls,
                                c->snoozes,
                                c->snoozed_since_ms,
                                c->snoozed_for_ms,
                                job->fence,
                                job->enqueued_at_ms,
                                job->deadline_base_ms,
                                c->suspensions};
    const int64_t others[] = {
        job->state,          rank,         job->version,     job->available_at_ms, job->died_at_ms,
        job->keep_until_ms,  job->reason,  job->was_rescued, job->cancel,          job->admission,
        job->journaled,      job->tracked, job->dedup_ms,    job->unique_role,     job->goes_first,
        job->has_attachments};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(strings); i++)
        *out++ = jobq__sql_string(strings[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(blobs); i++)
        *out++ = jobq__sql_blob(blobs[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(counters); i++)
        *out++ = jobq__sql_integer(counters[i]);
    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(others); i++)
        *out++ = jobq__sql_integer(others[i]);
}

/* SPDX-License-Identifier: MIT
 *
 * Encodes and decodes the binary strings in which Redis stores a job.
 */
#ifndef JOBQ_DRIVER_REDIS_JOB_H
#define JOBQ_DRIVER_REDIS_JOB_H

#include "driver/redis/store.h"

/* A job as it is stored. A stream entry cannot be changed, so what has happened since it was
 * written is stored separately, and overrides `meta`: a rescue, a cancellation or attachments. */
typedef struct {
    jobq_slice job, meta;
    jobq_slice rescue_counters; /* counters that a rescue has updated; otherwise empty */
    jobq_slice entry_id;        /* empty unless the job is in a stream */
    uint8_t stream;             /* the stream number; for a job in no stream, its priority */
    int64_t deliveries;         /* of this stream entry, as counted by Redis */
    jobq_slice cancel_request;  /* a digit (JOBQ_CANCEL_*) that overrides `meta`, or empty */
    bool has_attachments;       /* if false, `meta` decides */
} rds_stored_job;
/* Decodes a job into `record` and its rds_token.flags into *flags_out. Returns 0 or JOBQ_ENOMEM. */
int jobq__redis_read_job(const rds_stored_job *stored, bool omits_payload, jobq_batch *out,
                         jobq_record *record, uint8_t *flags_out);
/* These encode the fields `job` and `meta` of rds_stored_job. */
void jobq__redis_write_job(jobq__buf *out, const jobq_push *item);
void jobq__redis_write_metadata(jobq__buf *out, const jobq_record *job);
uint64_t jobq__redis_read_le(const void *p, int n); /* little-endian integers of n bytes */
void jobq__redis_write_le(jobq__buf *out, uint64_t value, int n);

#endif

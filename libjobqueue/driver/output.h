/* SPDX-License-Identifier: MIT
 *
 * Helpers with which drivers build their results: inconsistent jobs found by an audit (orphans),
 * per-minute metrics, and statements for the application's own transaction. All output is allocated
 * in the request's `out` batch.
 */
#ifndef JOBQ_DRIVER_OUTPUT_H
#define JOBQ_DRIVER_OUTPUT_H

#include "driver/driver.h"

/* Appends an orphan at *link and advances the link. `id` must already be in the batch. Its pointer
 * is NULL for an index entry without a job, which is then named by its sequence number `seq`, as in
 * "#17". `states` has one bit per state in which the job was found. `ownerless` means that the job
 * is reserved but has no worker. */
int jobq__orphan_add(jobq_audit *a, jobq_orphan_record ***link, jobq_slice id, int64_t seq,
                     unsigned states, bool ownerless);

/* Appends an empty record for one minute at *link and advances the link. Returns NULL with the
 * error set. */
jobq_metrics_record *jobq__metrics_record_add(jobq_read_metrics_params *m,
                                              jobq_metrics_record ***link, int64_t minute);
/* For stores that identify each metric value by a number, `metric_id`: counters start at 0 and
 * histogram buckets at this offset. Other ids belong to later versions and are ignored. */
enum { JOBQ__METRIC_BUCKETS_OFFSET = 16 };
void jobq__metrics_record_set(jobq_metrics_record *minute, int64_t metric_id, int64_t n);

/* Returns the parameter that tells a push statement what to report if another job owns the unique
 * key. With on_duplicate=error it is the id of the push, and the statement reports "duplicate",
 * which is an error. Otherwise it is NULL, and the statement reports "conflict", which is not. */
jobq_param jobq__tx_conflict_id(const jobq_push *item);
/* Encodes bytes as "\x..." in the batch. An absent slice becomes NULL. Sets *out_of_memory if the
 * allocation fails. */
jobq_param jobq__tx_hex(jobq_batch *out, jobq_slice bytes, bool *out_of_memory);
/* Copies the SQL and its parameters into r->statement. Returns 0 or JOBQ_ENOMEM. */
int jobq__tx_set_statement(jobq_tx_params *r, const char *text, const jobq_param *params,
                           size_t count);

#endif

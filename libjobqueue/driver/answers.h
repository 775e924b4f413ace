/* SPDX-License-Identifier: MIT
 *
 * Helpers that build driver output: audit orphans, metrics and transaction statements. All output
 * is allocated in the batch.
 */
#ifndef JOBQ_DRIVER_ANSWERS_H
#define JOBQ_DRIVER_ANSWERS_H

#include "driver/driver.h"

/* Appends an orphan at *link and advances the link. `id` must already be in the batch. It is absent
 * for an index entry without a job, which is then named by `seq`, as in "#17". */
int jobq__stray_add(jobq_audit *a, jobq_stray ***link, jobq_slice id, int64_t seq, unsigned states,
                    bool ownerless);

/* Appends an empty minute at *link and advances the link. Returns NULL with the error set. */
jobq_minute *jobq__minute_add(jobq_minutes *m, jobq_minute ***link, int64_t minute);
/* For stores that keep metrics in numbered slots: counters start at 0 and histogram buckets at this
 * offset. Other slots belong to later versions and are ignored. */
enum { JOBQ__MINUTE_BUCKETS_AT = 16 };
void jobq__minute_put(jobq_minute *minute, int64_t slot, int64_t n);

/* Returns the push's id if its statement must report a key conflict with another job as
 * "duplicate", and otherwise a NULL parameter. */
jobq_param jobq__request_own_id(const jobq_push *item);
/* Copies the SQL and its parameters into r->statement. Returns 0 or JOBQ_ENOMEM. */
int jobq__request_answer(jobq_request *r, const char *text, const jobq_param *params, size_t count);

#endif

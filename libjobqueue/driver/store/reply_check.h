/* SPDX-License-Identifier: MIT
 *
 * Validates what a driver has read from its database, so that the layers above can rely on it even
 * if the server is faulty or its data is damaged.
 */
#ifndef JOBQ_DRIVER_REPLY_CHECK_H
#define JOBQ_DRIVER_REPLY_CHECK_H

#include "driver/driver.h"

/* An upper bound for counts and for timestamps in milliseconds. It is far above any real value, yet
 * small enough that adding such numbers cannot overflow. */
#define JOBQ__REPLY_NUMBER_LIMIT (INT64_C(1) << 48)

/* ---- rejecting an impossible reply ----------------------------------------------------------- */

/* Each function returns 0 if the stated condition holds, and otherwise JOBQ_EPROTO. `driver` only
 * supplies the name for the error message. */

/* The server's current time is neither negative nor absurdly large. */
int jobq__reply_check_clock(const jobq_driver *driver, int64_t now_ms);
/* Each push whose unique key was taken names the job that has the key. */
int jobq__reply_check_pushes(const jobq_driver *driver, const jobq_push *items, size_t n);
/* The time is valid, there are no more items than were requested, and no key is outside its
 * range. */
int jobq__reply_check_kv_read(const jobq_driver *driver, const jobq_kv_read *read);
/* There are no more jobs than were requested, and only jobs of the requested lanes. */
int jobq__reply_check_peek(const jobq_driver *driver, const jobq_peek *peek);
/* The attachments are well-formed and sorted by key. */
int jobq__reply_check_attachments(const jobq_driver *driver, const jobq_attachments *reply);

/* ---- correcting damaged values --------------------------------------------------------------- */

/* One damaged record must not fail a call that also returns healthy ones. These functions therefore
 * force the fields of a reply into their valid ranges, and leave the store unchanged. For example,
 * a negative count becomes 0, and "?" replaces each invalid byte of a name. Those that return an
 * int return 0 or JOBQ_ENOMEM. */

/* Sanitizes `job` and the jobs that follow it in `batch`. A job whose state is invalid gets
 * `fallback_state`. */
int jobq__reply_sanitize_jobs(jobq_batch *batch, jobq_record *job, uint8_t fallback_state);
int jobq__reply_sanitize_workers(jobq_batch *batch);
int jobq__reply_sanitize_peek(jobq_peek *peek);
void jobq__reply_sanitize_journal(jobq_kv_read *read);
void jobq__reply_sanitize_counts(jobq_counts *counts);
void jobq__reply_sanitize_activity(jobq_activity_range *range);
void jobq__reply_sanitize_control(jobq_control *control);
/* Limits a time to the years 1970 to 9999, which every language can represent. */
void jobq__reply_sanitize_time(int64_t *ms);

#endif

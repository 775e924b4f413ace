/* SPDX-License-Identifier: MIT
 *
 * Checks the results of driver operations, so that the layers above can rely on them even if the
 * server is faulty or its data is damaged. A "check" function returns 0 or JOBQ_EPROTO.
 *
 * One damaged job, worker or logged event must not fail a call that also returns healthy ones. The
 * "sanitize" functions therefore force its fields into their ranges, and leave the store unchanged.
 * In a name or id, "?" replaces each byte that is not valid. They can fail only with JOBQ_ENOMEM.
 */
#ifndef JOBQ_DRIVER_REPLY_CHECK_H
#define JOBQ_DRIVER_REPLY_CHECK_H

#include "driver/driver.h"

/* No real time in milliseconds or count reaches this. Sums of such values cannot overflow. */
#define JOBQ__REPLY_NUMBER_LIMIT (INT64_C(1) << 48)

int jobq__reply_check_clock(const jobq_driver *driver, int64_t now_ms);
int jobq__reply_check_pushes(const jobq_driver *driver, const jobq_push *items, size_t n);
int jobq__reply_check_kv_read(const jobq_driver *driver, const jobq_kv_read *read);
int jobq__reply_check_peek(const jobq_driver *driver, const jobq_peek *peek);
int jobq__reply_check_attachments(const jobq_driver *driver, const jobq_attachments *reply);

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

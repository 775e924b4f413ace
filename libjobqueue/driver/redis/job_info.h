/* SPDX-License-Identifier: MIT
 *
 * Decodes the job descriptions that the lookup and listing scripts return.
 */
#ifndef JOBQ_DRIVER_REDIS_JOB_INFO_H
#define JOBQ_DRIVER_REDIS_JOB_INFO_H

#include "driver/redis/store.h"

/* Adds the job that `reply` describes to `out`, and points *cursor to its paging cursor. With
 * `keys_only`, the reply has no payload, error or history. */
int jobq__redis_read_job_info(const rds_reply *reply, bool keys_only, jobq_batch *out,
                              jobq_slice *cursor);

#endif

/* SPDX-License-Identifier: MIT
 *
 * Shared by the two ways to access a job's attachments.
 */
#ifndef JOBQ_DRIVER_MYSQL_ATTACHMENTS_H
#define JOBQ_DRIVER_MYSQL_ATTACHMENTS_H

#include "driver/mysql/mysql.h"

/* A call from the job's own worker applies only while that worker still has the job reserved. */
static inline bool is_fenced(const jobq_attachments *params)
{
    return params->worker.p != NULL;
}

static inline bool starts_wait(const jobq_attachments *params)
{
    return is_fenced(params) && params->awaited.p;
}

static inline bool is_change(const jobq_attachments *params)
{
    return params->write_count > 0 || starts_wait(params);
}

/* Returns 1 if one statement did the whole call, or an error. Returns 0 if the call is too complex
 * for one statement or was rejected. Nothing has changed then, and the general path performs
 * the call or finds out why it is rejected. */
int jobq__mysql_fast_attachments(mysql_store *store, jobq_attachments *params);

#endif

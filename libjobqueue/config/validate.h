/* SPDX-License-Identifier: MIT
 *
 * Validates names, ids, keys and paths supplied by the user. Each check returns 0 or
 * JOBQ_EINVAL.
 */
#ifndef JOBQ_CONFIG_VALIDATE_H
#define JOBQ_CONFIG_VALIDATE_H

#include <jobqueue/statement.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* No job id contains "~". */
#define JOBQ__FLOW_ID_PREFIX "flow~"

/* A job without a group is put into this one when a pause or limit makes it wait. The name is a
 * control character, so it cannot collide with a user's group. */
#define JOBQ__DEFAULT_GROUP "\x01"

static inline bool jobq__group_is_user_defined(jobq_slice group)
{
    return group.n > 0 && *(const char *)group.p != *JOBQ__DEFAULT_GROUP;
}

#define JOBQ__QUEUE_FORMAT \
    "1 to 128 bytes of UTF-8 without commas, control characters, or leading or trailing spaces"
#define JOBQ__GROUP_FORMAT "1 to 128 bytes of UTF-8 without control characters or *"
#define JOBQ__ID_FORMAT \
    "1 to 128 characters of A-Z a-z 0-9 _ . : - and begin with a letter or digit"

/* These set an error that states the valid format. */
int jobq__check_name(const char *p, size_t n); /* a job's name */
int jobq__check_queue(const char *p, size_t n);
int jobq__check_id(const char *p, size_t n);

/* The option `at` of a push or a rescheduling, or 0 for none. */
int jobq__check_due_time(int64_t at_ms);

/* Validates a name that was read from the store, without setting an error. */
bool jobq__is_queue_name(jobq_slice name);

/* These check option values. They set no error, because the option parser reports it. */
int jobq__check_unique(const char *p, size_t n);
int jobq__check_group(const char *p, size_t n);
int jobq__check_label(const char *p, size_t n); /* 1 to 255 bytes of printable UTF-8 */
int jobq__check_cron(const char *p, size_t n);
int jobq__check_prefix(const char *p, size_t n); /* of Redis keys */
int jobq__check_schema(const char *p, size_t n);
int jobq__check_path(const char *p, size_t n);
int jobq__check_output(const char *p, size_t n); /* a log format or log file */

bool jobq__has_control(const char *p, size_t n);
bool jobq__has_outer_space(const char *p, size_t n);

#endif

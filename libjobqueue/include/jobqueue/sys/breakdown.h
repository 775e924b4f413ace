/* SPDX-License-Identifier: MIT
 *
 * A breakdown counts the jobs of a list by the values of their fields. It shows what fills a queue,
 * or what failed jobs have in common.
 */
#ifndef JOBQUEUE_SYS_BREAKDOWN_H
#define JOBQUEUE_SYS_BREAKDOWN_H

#include <jobqueue/filter.h>
#include <jobqueue/sys/fields.h>

JOBQ_BEGIN_DECLS

/* One row of a breakdown, for example: 120 jobs have the tag "import". */
typedef struct {
    /* One of these, in the order in which a breakdown has them:
     *
     *     state   a state's name or "cancelled"; a waiting job may also count as "retrying"
     *     queue
     *     name    the display name
     *     arg     "NAME=VALUE", for strings and integers
     *     tag
     *     group
     *     worker  the host of the worker that runs the job, or that ran it last
     *     error   a hash that similar errors share (jobq_info_failure_key) */
    const char *field;
    const char *value;
    const char *text;    /* for an error, one job's "CLASS: MESSAGE (NAME)"; otherwise the value */
    int64_t jobs, bytes; /* how many jobs have the value, and the size of their stored payloads */
} jobq_breakdown_value;

typedef struct {
    int64_t jobs, bytes;                /* of all jobs that were counted */
    const jobq_breakdown_value *values; /* by field, and then the most common first */
    size_t count;
} jobq_breakdown;

typedef struct {
    int64_t max_jobs; /* count at most this many jobs; memory use is proportional to it */
    /* Keep only this many of the most common values of each field. All states are kept anyway, and
     * so is the job name with the most bytes. */
    size_t max_values;
    bool hide_payloads; /* leave out the arguments and the messages of errors */
} jobq_breakdown_options;

/* Reads and counts up to `max_jobs` jobs from a scan. jobq_scan_finish then reports any store
 * error, and where to continue. Returns NULL if out of memory. The result does not depend on the
 * scan, and must be freed with jobq_breakdown_free. @since 0.1 */
JOBQ_API jobq_breakdown *jobq_scan_breakdown(jobq_scan *scan,
                                             const jobq_breakdown_options *options);
/* Accepts NULL. */
JOBQ_API void jobq_breakdown_free(jobq_breakdown *breakdown);
/* Visits `jobs`, `bytes` and the list `values`. @since 0.1 */
JOBQ_API void jobq_breakdown_fields(const jobq_breakdown *breakdown,
                                    const jobq_field_visitor *visitor);

JOBQ_END_DECLS

#endif

/* SPDX-License-Identifier: MIT
 *
 * Lets operators type a short job name, such as SendInvoice for App\Jobs\SendInvoice. The short
 * name is the part after the last "." or backslash. The store has no list of job names, so the full
 * name is looked up among the workers, metrics and jobs.
 */
#ifndef JOBQUEUE_SYS_SHORT_NAMES_H
#define JOBQUEUE_SYS_SHORT_NAMES_H

#include <jobqueue/inspect.h>

JOBQ_BEGIN_DECLS

#define JOBQ_JOB_NAME_SIZE 256

/* What the name is for, which decides where it is looked up. */
typedef enum {
    /* To list jobs. A quick search covers the live workers' handlers, the last day's metrics, the
     * pauses and limits, and the first 1000 jobs of each queue and state. If it finds nothing, a
     * full scan of all jobs follows. */
    JOBQ_NAME_FOR_LIST,
    JOBQ_NAME_FOR_ACTION,       /* to change jobs: the full scan always follows */
    JOBQ_NAME_FOR_NEW_RULE,     /* to add a pause or limit: as for a list, but it must be found */
    JOBQ_NAME_FOR_RESUME,       /* among the pauses */
    JOBQ_NAME_FOR_LIMIT_REMOVAL /* among the limits */
} jobq_name_use;

typedef struct {
    const char *name;
    const char *queue; /* whose jobs, pauses and limits are read; NULL for all */
    jobq_name_use use;
    int64_t budget_ms; /* the time for the quick scan, and again for the full one; 0 = no limit */
} jobq_name_lookup;

/* Expands a short name. If exactly one job name matches, writes it without any "laravel:" or
 * "symfony:" prefix and returns 1. Returns 0 if the name is to be used as it is, because it is a
 * full name or nothing matches it. Otherwise returns JOBQ_EINVAL if it is ambiguous, JOBQ_ENOTFOUND
 * if nothing matches with JOBQ_NAME_FOR_NEW_RULE, or a store error. @since 0.1 */
JOBQ_API int jobq_queue_resolve_name(jobq_queue *queue, const jobq_name_lookup *lookup,
                                     char name_out[JOBQ_JOB_NAME_SIZE]);

JOBQ_END_DECLS
#endif

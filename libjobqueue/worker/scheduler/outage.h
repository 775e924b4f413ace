/* SPDX-License-Identifier: MIT
 *
 * Tracks store outages. A failed call is logged, counted and retried after a backoff.
 */
#ifndef JOBQ_WORKER_SCHEDULER_OUTAGE_H
#define JOBQ_WORKER_SCHEDULER_OUTAGE_H

#include "util/error.h"
#include "worker/scheduler/state.h"

enum { JOBQ__EXIT_BAD_CONFIGURATION = 2 };

typedef struct jobq__outage {
    int64_t since_ms, last_failure_ms;
    int64_t fatal_since_ms; /* every call after this time has failed with a fatal error */
    bool renewals_only;     /* only lease renewals failed, so a successful one ends the outage */
    bool ever_connected;
    bool logged;   /* the current outage has been logged */
    int exit_code; /* if the worker gives up: 1, or JOBQ__EXIT_BAD_CONFIGURATION */
    struct jobq_error last_error;
    int64_t app_since_ms; /* when the application's current outage was logged, or 0 */
} jobq__outage;

/* Records a failed store call and returns rc. */
int jobq__outage_record_failure(jobq__scheduler *scheduler, int rc);
/* Records a successful call that ends an outage. `store_ms` is the time in its reply. */
void jobq__outage_record_success(jobq__scheduler *scheduler, int64_t store_ms);
/* Records a successful call without ending an outage. */
void jobq__outage_record_contact(jobq__scheduler *scheduler, int64_t store_ms);
bool jobq__outage_is_backing_off(const jobq__scheduler *scheduler);
/* Returns whether the application has an outage: its listeners keep failing, so that no job can
 * start (common/loop_events.c). Logs the start and end, and tells policy.c how long it has
 * lasted. */
bool jobq__outage_check_application(jobq__scheduler *scheduler);

#endif

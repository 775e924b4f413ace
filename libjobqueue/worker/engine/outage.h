/* SPDX-License-Identifier: MIT
 *
 * Tracks outages of the store, whose failed calls are retried after a backoff, and of the
 * application (loop_events.h). policy.c decides from them when the worker retries or gives up.
 */
#ifndef JOBQ_WORKER_ENGINE_OUTAGE_H
#define JOBQ_WORKER_ENGINE_OUTAGE_H

#include "util/error.h"
#include "worker/engine/state.h"

enum { JOBQ__EXIT_BAD_CONFIGURATION = 2 };

/* Times are on the monotonic clock. */
typedef struct jobq__outage {
    /* The first and the latest failed call of the most recent store outage. */
    int64_t since_ms, last_failure_ms;
    /* Since when all errors have been fatal ones; see stop_on_fatal_error. */
    int64_t fatal_since_ms;
    bool renewals_only;  /* only lease renewals failed, so a successful one ends the outage */
    bool ever_connected; /* if not, a fatal error stops the worker at once, as misconfigured */
    bool logged;         /* the current outage has been logged */
    int exit_code;       /* if the worker gives up: 1, or JOBQ__EXIT_BAD_CONFIGURATION */
    struct jobq_error last_error; /* of the latest failed call */

    int64_t app_since_ms; /* when the application's current outage was logged, or 0 */
} jobq__outage;

/* ---- outages of the store -------------------------------------------------------------------- */

/* Logs and counts a failed store call, whose error code is `rc`, and sets the time of the retry.
 * Returns `rc`. */
int jobq__outage_record_failure(jobq__engine *engine, int rc);
/* Records a successful store call, which ends the outage, if any. `store_ms` is the store's clock,
 * from its reply. */
void jobq__outage_record_success(jobq__engine *engine, int64_t store_ms);
/* Records only that the store has answered, after a call that merely reads its clock. An outage
 * continues. Contact is tracked because a worker may take over the jobs of a silent worker only if
 * the store has been reachable for a while (core/rescue.h). */
void jobq__outage_record_contact(jobq__engine *engine, int64_t store_ms);
/* Whether a call has failed and it is too early to retry. */
bool jobq__outage_is_backing_off(const jobq__engine *engine);

/* ---- outages of the application -------------------------------------------------------------- */

/* Returns whether the application has an outage. Also logs the outage's start and end, and tells
 * policy.c how long it has lasted. */
bool jobq__outage_check_application(jobq__engine *engine);

#endif

/* SPDX-License-Identifier: MIT
 *
 * Keeps track of which of the worker's queues need a round. rounds.c runs them. For example:
 *
 * 1. An exchange asks for 4 jobs and gets none.
 * 2. Its reply has a "status" for each queue. That says when the next round is due, and whether the
 *    queue has "runnable" jobs: blocked ones that their limits now allow. Suppose that it has.
 * 3. This module saves the status, and the worker's "demand": how many jobs it could use.
 * 4. A round admits some jobs, and the next exchange fetches them.
 *
 * Times are on the monotonic clock, except for those in `status` and last_round_store_ms, which are
 * on the store's clock.
 */
#ifndef JOBQ_WORKER_ENGINE_PERIODIC_COORDINATION_H
#define JOBQ_WORKER_ENGINE_PERIODIC_COORDINATION_H

#include "orchestration/coordinator/demand.h"
#include "orchestration/flows/advance.h"
#include "worker/engine/jobs/inflight.h"
#include "worker/engine/state.h"

/* What this worker knows about one of its queues. */
typedef struct {
    jobq_queue_status status; /* from the latest exchange or round */
    int64_t reported_ms;      /* when the status was last read */

    /* What the next round should admit, according to the last fetch. */
    size_t demand;           /* the number of jobs that this worker could use */
    size_t immediate_demand; /* see jobq__coordination_immediate_demand */
    bool has_ordinary_jobs;  /* as in jobq__queue_demand */
    bool has_capped_demand;  /* as reported by the last round that had a demand */
    uint8_t min_priority;    /* a less urgent job would only wait behind the ready ones */

    jobq__done_member done_member; /* the first that this worker has settled since its last round */

    /* The last round, by which a busy worker limits the time that it spends on rounds. */
    int64_t round_duration_ms, round_ended_mono_ms;

    /* When the last successful round ran, and how far away the next due time was then (0 = none).
     * If a schedule was 5 minutes away and is now 65, the store's clock was set back by an hour,
     * and a round must correct the due time. */
    int64_t last_round_store_ms;
    int64_t timer_distance_ms;

    int failures;        /* consecutive failed rounds */
    int64_t retry_at_ms; /* no round runs before this time */

    bool must_block_ready_jobs; /* it probably has ready jobs that should wait for a limit */
    int64_t demoted_until_ms;   /* see jobq__coordination_is_demoted */
} jobq__coordinated_queue;

typedef struct jobq__coordination {
    jobq__coordinated_queue *queues; /* parallel to engine->queues */
    size_t last_found;               /* the index at which the next search by name starts */

    /* An idle worker normally waits for the store to wake it. While a round is due but has to be
     * put off, the store would wake it constantly, so it polls until this time instead. */
    int64_t poll_until_ms;

    /* While the queue "high" fills every fetch, none reports on "low". If the status of "low" was
     * already too old at the last fetch, the next exchange only reads statuses, and sets this
     * to 0. */
    int64_t last_fetch_ms;

    size_t added_since_fetch;  /* the jobs that rounds have made ready for the next fetch */
    int64_t demoted_until_ms;  /* no queue is demoted after this time */
    jobq_slice *demoted_order; /* the queues of a fetch, with the demoted ones last */

    /* The next round must not be put off; see may_unblock_urgent_job. */
    bool expects_urgent_job;

    /* The results of the current exchange. The arrays are parallel to exchange->queues. */
    jobq_queue_status *reports;
    jobq__queue_demand *demands;
    bool has_jobs_to_block; /* it has fetched jobs that need an admission */
    bool omitted_queues;    /* jobq__coordination_prepare left queues out of the latest fetch */
} jobq__coordination;

/* Returns 0 or JOBQ_ENOMEM. */
int jobq__coordination_init(jobq__engine *engine);
void jobq__coordination_free(jobq__engine *engine);

/* ---- before an exchange ---------------------------------------------------------------------- */

/* Whether the named queue has runnable jobs, and its rounds are not failing. */
bool jobq__coordination_has_runnable(jobq__engine *engine, jobq_slice name);
/* Whether fetches read the named queue last for now. Its limit is used up, and its ready jobs would
 * fill them only to be blocked. */
bool jobq__coordination_is_demoted(jobq__engine *engine, jobq_slice name);
/* Makes the exchange report the status of its queues. If the worker serves "high" before "low", and
 * "high" has runnable jobs, this also leaves "low" out, whose jobs would overtake them. */
void jobq__coordination_prepare(jobq__engine *engine, jobq_exchange *exchange);

/* ---- after an exchange ----------------------------------------------------------------------- */

/* Schedules a round if the settlement makes room under a limit or advances a batch, for example.
 * Call it for each settlement that the store has answered, before
 * jobq__coordination_record_exchange. */
void jobq__coordination_record_settlement(jobq__engine *engine, const jobq__inflight *inflight,
                                          const jobq_settlement *settlement);
/* Saves the status and the demand of each queue after a successful exchange. Returns true if the
 * caller should fetch again, because the queues that were left out need no longer wait. */
bool jobq__coordination_record_exchange(jobq__engine *engine, const jobq_exchange *exchange);

/* Returns how many jobs of engine->queues[i] would start at once if a round admitted them now. */
size_t jobq__coordination_immediate_demand(const jobq__engine *engine, size_t i);

/* ---- ready jobs that need an admission ------------------------------------------------------- */

/* Whether a fetched job must be moved to the state "blocked" instead of starting. A job can be
 * ready without having been admitted, for example if its limit was set after it was pushed. */
bool jobq__coordination_must_block(jobq__engine *engine, const jobq_record *record);
/* Makes jobq__rounds_run_due block such jobs of the named queue in bulk. */
void jobq__coordination_request_blocking(jobq__engine *engine, jobq_slice name);
/* Blocks some such jobs of engine->queues[i]. Returns 0 or an error code. */
int jobq__coordination_block_ready_jobs(jobq__engine *engine, size_t i);

#endif

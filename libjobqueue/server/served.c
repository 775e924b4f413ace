/* SPDX-License-Identifier: MIT
 *
 * Decides whether a queue is "served", which means that some worker takes jobs from it. The
 * dashboard warns about queues that are not. The answer comes from the server's cached counts and
 * metrics (snapshot.h).
 */
#include "server/served.h"

/* Whether a job of the queue is running or has recently finished. This reveals workers that do not
 * announce their queues, such as a framework's own worker.
 *
 * If jobs are ready, a worker should have finished one in the last minute. If none are, it may have
 * had nothing to do, for example because of a rate limit, so the last hour counts. */
static bool has_recent_work(const jobq__queue_sample *queue)
{
    const int64_t recent_minute = queue->metrics_read_at_ms / JOBQ__MINUTE_MS -
                                  (queue->stats[JOBQ_STAT_READY] ? 1 : JOBQ__HOUR_MINUTES);

    for (size_t i = 0; i < JOBQ__HOUR_MINUTES; i++)
        if (queue->last_hour[i].minute >= recent_minute &&
            queue->last_hour[i].done + queue->last_hour[i].failed > 0)
            return true;
    return queue->stats[JOBQ_STAT_RESERVED] > 0;
}

/* Whether jobs have waited for over a minute without any sign of a worker. `jobqueue doctor` uses
 * the same rule. */
bool jobq__is_unserved(const jobq__queue_sample *queue)
{
    return queue->stats[JOBQ_STAT_OLDEST_READY_AGE_MS] > JOBQ__MINUTE_MS && !queue->workers &&
           !has_recent_work(queue) && !queue->stats[JOBQ_STAT_PAUSED];
}

/* Writes `served`. Workers normally announce their queues, which gives an exact answer. If no
 * worker has announced this queue, but some worker's queues are unknown, the answer is inferred
 * from the queue's activity. It is null if the activity proves nothing, as for a long-empty
 * queue. */
void jobq__write_served(jobq__json *json, const jobq__snapshot *snapshot, const char *name)
{
    const jobq__queue_sample *queue = jobq__snapshot_find(snapshot, name);

    if (queue && (queue->workers > 0 || !snapshot->has_worker_with_unknown_queues))
        jobq__json_bool(json, "served", queue->workers > 0);
    else if (queue && (has_recent_work(queue) || jobq__is_unserved(queue)))
        jobq__json_bool(json, "served", has_recent_work(queue));
    else
        jobq__json_null(json, "served");
}

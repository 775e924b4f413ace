-- SPDX-License-Identifier: MIT
--
-- "Retrying" is not a stored state, so it is derived from a job's counters.
-- include: find.sql
-- include: list.sql

-- fragment: is_retrying_a_step(job)
-- When a step fails, the job gets an error and is delayed for the backoff, but `failures` stays 0.
-- A job that its handler has ever released is left out, because the release may be what delays it.
({job}.releases = 0
    AND {unreserved_state({job})} = {DELAYED}
    AND EXISTS (SELECT 1 FROM jobqueue_error WHERE seq = {job}.seq))

-- fragment: select_retrying_jobs
SELECT job.seq
FROM jobqueue_job job INDEXED BY jobqueue_job_retrying
WHERE job.queue = :queue
    AND {may_be_retrying} -- the condition of that partial index (common.sql)
    AND (job.failures + job.crashes > 0 OR {is_retrying_a_step(job)})
    -- The next try has not begun.
    AND job.seq NOT IN (
        SELECT reservation.seq
        FROM jobqueue_worker worker
        CROSS JOIN jobqueue_reserved reservation
            ON reservation.worker = worker.key AND reservation.queue = :queue
        WHERE {is_alive(worker)}
    )

-- name: list_retrying
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH page AS (
    SELECT 0 AS sort_rank, 0 AS sort_time, seq AS sort_seq, seq
    FROM ({select_retrying_jobs})
    WHERE seq > :after_seq
    ORDER BY seq
    LIMIT :limit
)
{select_jobs_of(page)};

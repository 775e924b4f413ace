-- SPDX-License-Identifier: MIT
--
-- The columns that lookups and listings return for a job. Its state is derived as follows:
--
--   job.state    reservation   worker's lease   reported state
--   LIVE         yes           valid            RESERVED
--   LIVE         yes           expired          READY
--   LIVE         no                             READY, DELAYED or BLOCKED
--   DONE, DEAD                                  DONE, DEAD

-- fragment: join_queue_reservation_and_worker
-- `worker` is NULL if its lease has expired.
CROSS JOIN jobqueue_queue queue ON queue.id = job.queue
LEFT JOIN jobqueue_reserved reservation ON reservation.seq = job.seq AND job.state = {LIVE}
LEFT JOIN jobqueue_worker worker ON worker.key = reservation.worker AND {is_alive(worker)}

-- fragment: clamped(number)
max(0, min(CAST({number} AS INTEGER), {MAX_COUNTER}))

-- fragment: current_delivery
-- 1 for a reserved job. The stored counters include a delivery only once its reservation has ended.
CASE WHEN reservation.seq IS NULL THEN 0 ELSE 1 END

-- fragment: is_detail_needed
(job.has_detail AND NOT :keys_only)

-- fragment: is_omitted(blob)
-- SQLite takes the length of a blob without reading it.
(:omits_large AND length({blob}) > {LARGE_BYTES})

-- fragment: job_columns
-- The columns of `job` and the three joined tables, in the order that jobq__sql_read_jobs expects.
queue.name AS queue_name,
CASE
    WHEN worker.key IS NOT NULL THEN {RESERVED}
    WHEN reservation.seq IS NOT NULL THEN {READY} -- its worker's lease has expired
    ELSE {unreserved_state(job)}
END AS state,
job.rank,
job.available_at,
job.id,
job.name,
job.version,
job.unique_key,

{clamped(job.deliveries)} + {current_delivery} AS deliveries,
{clamped(job.failures)} AS failures,
{clamped(job.crashes)} AS crashes,
{clamped(job.releases)} AS releases,
{clamped(job.stalls)} AS stalls,
{clamped(job.snoozes)} AS snoozes,
{clamped(job.snoozed_since)} AS snoozed_since,
{clamped(job.snoozed_for)} AS snoozed_for,
{clamped(job.due_since)} AS due_since,
{clamped(job.fence)} + {current_delivery} AS fence,
{clamped(job.enqueued_at)} AS enqueued_at,
{clamped(job.deadline_base)} AS deadline_base,
{clamped(job.suspensions)} AS suspensions,

job.died_at,
job.reason,
job.rescued,
worker.id AS reserved_by,
worker.lease_expires_at - :uptime + :now AS reserved_until, -- converted to the wall clock
job.cancel,

CASE WHEN NOT :keys_only THEN job.header END AS options,
CASE WHEN NOT :keys_only AND NOT {is_omitted(job.body)} THEN job.body END AS payload,
CASE WHEN {is_detail_needed} THEN (
    SELECT error FROM jobqueue_error WHERE seq = job.seq
) END AS error,
CASE WHEN {is_detail_needed} THEN job.seq END AS history_key, -- get_history reads the attempts
CASE WHEN {is_detail_needed} THEN (
    -- Until the job is done, this is its progress, which is never omitted.
    SELECT result
    FROM jobqueue_result
    WHERE seq = job.seq AND NOT (job.state = {DONE} AND {is_omitted(result)})
) END AS result,

job.keep_until,
job.group_name,
job.admission,
job.journaled,
job.tracked,
job.dedup_ms,
CASE
    WHEN {is_successor(job)} THEN {UNIQUE_SUCCESSOR}
    WHEN {owns_or_awaits_key(job)} THEN {UNIQUE_OWNER}
END AS unique_role,
(SELECT entry.rank < 0 FROM jobqueue_blocked entry WHERE {is_blocked_entry(entry, job)})
    AS goes_first,
job.has_attachments,
job.awaited,
job.seq,
CASE WHEN {is_omitted(job.body)} THEN length(job.body) END AS omitted_bytes

-- name: find_job
-- params: boot, uptime, now, keys_only, omits_large, id, queue_name
SELECT {job_columns}
FROM jobqueue_job job
{join_queue_reservation_and_worker}
WHERE job.id = :id
    AND (:queue_name IS NULL OR queue.name = :queue_name);

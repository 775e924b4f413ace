-- SPDX-License-Identifier: MIT
--
-- The reads that a web request makes when it polls a job or a queue.
--
-- Such a request often has a new session, in which loading PL/pgSQL and compiling a function cost
-- more than the query inside it. The driver therefore sends these queries itself, and relies on the
-- settings from init_session. Behind a pooler it has no such settings, and calls the functions
-- instead, which the pooler's sessions have already compiled.
--
-- A query and its function share their fragments. A name such as now_ms is a variable in the
-- function, and a column in the query.

-- ---- jobs ---------------------------------------------------------------------------------------

-- fragment: job_columns
-- What jobq__sql_read_jobs() reads of the job j. job_info() describes keys_only and omits_large.
j.queue,
CASE WHEN live_worker.id IS NOT NULL THEN {RESERVED} ELSE {unreserved_state} END AS state,
j.rank,
j.available_at,
j.id,
j.name,
j.version,
j.unique_key,
-- The stored `deliveries` and `fence` exclude the current reservation.
CASE
    WHEN reservation.worker IS NULL THEN j.deliveries
    ELSE @.increment(j.deliveries)
END AS deliveries,
j.failures,
j.crashes,
j.releases,
j.stalls,
j.snoozes,
j.snoozed_since,
j.snoozed_for,
j.due_since,
CASE WHEN reservation.worker IS NULL THEN j.fence ELSE @.increment(j.fence) END AS fence,
j.enqueued_at,
coalesce(j.deadline_base, j.enqueued_at) AS deadline_base,
j.suspensions,
j.died_at,
j.reason,
j.rescued,
live_worker.id AS reserved_by,
live_worker.lease_expires_at AS reserved_until,
j.cancel,
CASE WHEN NOT keys_only THEN j.header END AS header,
CASE
    WHEN keys_only THEN NULL
    WHEN omits_large AND length(j.body) > {LARGE_BYTES} THEN NULL
    ELSE j.body
END AS body,
detail.error,
detail.history,
CASE
    WHEN NOT (omits_large AND j.state = {DONE} AND length(detail.result) > {LARGE_BYTES})
        THEN detail.result
END AS result,
j.keep_until,
j.group_name,
j.admission,
j.journaled,
j.tracked,
j.dedup_ms,
-- The job owns its key, waits for it (a successor), or has released it (NULL).
CASE
    WHEN j.state <> {LIVE} OR j.unique_key IS NULL THEN {UNIQUE_NONE}
    WHEN j.predecessor IS NULL THEN {UNIQUE_OWNER}
    WHEN @.is_successor(j.predecessor) THEN {UNIQUE_SUCCESSOR}
END AS unique_role,
-- For a blocked job, this is its place.
sort_key.rank < 0 AS goes_first,
j.has_attachments,
j.awaited,
j.seq AS job_seq,
CASE
    WHEN omits_large AND length(j.body) > {LARGE_BYTES} THEN length(j.body)
END AS omitted_bytes

-- fragment: job_joins
-- The other rows that job_columns needs.
LEFT JOIN LATERAL (
    SELECT *
    FROM @.job_detail AS detail
    WHERE detail.seq = j.seq
        AND NOT keys_only
    OFFSET 0
) AS detail ON true
LEFT JOIN LATERAL (
    SELECT *
    FROM @.reserved AS reservation
    WHERE reservation.seq = j.seq
        AND j.state = {LIVE}
    OFFSET 0
) AS reservation ON true
LEFT JOIN LATERAL (
    SELECT *
    FROM @.worker AS worker
    WHERE worker.key = reservation.worker
        AND worker.lease_expires_at > now_ms
    OFFSET 0
) AS live_worker ON true

-- name: read_jobs
-- params: ids, queue, omits_large
SELECT {job_columns}, NULL AS key_rank, NULL AS key_time, NULL AS key_seq
FROM (SELECT @.now_ms() AS now_ms) AS clock
CROSS JOIN (SELECT false AS keys_only, :omits_large AS omits_large) AS options
CROSS JOIN (SELECT NULL::int AS rank) AS sort_key
CROSS JOIN @.job AS j
{job_joins}
WHERE j.id = ANY (:ids)
    AND (:queue IS NULL OR j.queue = :queue);

-- name: read_attachments
-- Returns what attachments() returns to a client that only reads.
-- params: queue, id
WITH owner AS (
    SELECT queue, seq FROM @.job WHERE id = :id AND (:queue IS NULL OR queue = :queue)
)
SELECT
    coalesce((SELECT 0 FROM owner), {ENOTFOUND}) AS result,
    @.now_ms() AS now_ms,
    NULL AS key,
    NULL AS value
UNION ALL
SELECT NULL, NULL, key, value
FROM @.attachment
WHERE queue = (SELECT queue FROM owner) AND seq = (SELECT seq FROM owner)
ORDER BY key NULLS FIRST;

-- ---- queues -------------------------------------------------------------------------------------

-- fragment: deferred_queues
-- Deferred pushes and signals are the only messages that have a job id.
SELECT DISTINCT journal.queue
FROM @.journal AS journal
WHERE journal.kind = {JOURNAL_MESSAGE}
    AND journal.id IS NOT NULL

-- name: read_deferred_queues
{deferred_queues};

-- fragment: queue_counts
-- The columns of queue_counts(), for queue_name at the time now_ms.
SELECT
    now_ms,
    live.ready,
    live.delayed,
    live.reserved,
    dead.total AS dead,
    live.oldest_ready_at,
    (SELECT value FROM @.capacity WHERE queue = queue_name) AS capacity,
    (SELECT count(*) FROM @.blocked WHERE queue = queue_name) AS blocked,
    dead.cancelled,
    (SELECT count(*) FROM @.job j WHERE j.queue = queue_name AND {is_retrying}) AS retrying
FROM (
    SELECT
        count(*) FILTER (WHERE state = {READY}) AS ready,
        count(*) FILTER (WHERE state = {DELAYED}) AS delayed,
        count(*) FILTER (WHERE state = {RESERVED}) AS reserved,
        min(available_at) FILTER (WHERE state = {READY}) AS oldest_ready_at
    FROM (
        SELECT {READY}, available_at FROM @.ready WHERE queue = queue_name
        UNION ALL
        SELECT {READY}, available_at FROM @.rescued WHERE queue = queue_name
        UNION ALL
        SELECT
            CASE WHEN is_successor OR due > now_ms THEN {DELAYED} ELSE {READY} END AS state,
            due AS available_at
        FROM @.delayed
        WHERE queue = queue_name
        UNION ALL
        SELECT
            CASE WHEN lease_expires_at > now_ms THEN {RESERVED} ELSE {READY} END AS state,
            (SELECT available_at FROM @.job WHERE seq = reservation.seq) AS available_at
        FROM @.queue_reservations(queue_name) reservation
    ) unfinished(state, available_at)
) live, (
    SELECT count(*) AS total, count(*) FILTER (WHERE reason = {REASON_CANCELLED}) AS cancelled
    FROM @.job
    WHERE queue = queue_name
        AND died_at IS NOT NULL
) dead

-- name: read_counts
-- params: queue
SELECT counts.*
FROM (SELECT @.now_ms() AS now_ms, :queue AS queue_name) AS arguments,
    LATERAL ({queue_counts}) AS counts;

-- fragment: controls
-- The rows of set_control(), at the time now_ms.
SELECT now_ms, control.version, control.generation, pause.queue, pause.until, pause.attribution
FROM (SELECT) AS one_row
LEFT JOIN @.control AS control ON true
LEFT JOIN @.pause AS pause ON pause.until = 0 OR pause.until > now_ms
ORDER BY pause.queue

-- name: read_controls
SELECT controls.* FROM (SELECT @.now_ms() AS now_ms) AS clock, LATERAL ({controls}) AS controls;

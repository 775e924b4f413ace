-- SPDX-License-Identifier: MIT
--
-- Looks up a job by its id (list.c). The listings in list.sql return the same columns, which
-- ../schema.sql describes.
--
-- A job's column state_or_worker holds its STATE_*, or the key of the worker that has reserved it.
--
-- {x} inserts a constant or a fragment of this file or common.sql, which explains the notation.

-- fragment: job_columns(header, body, error, history, result, omitted_bytes)
-- The columns that jobq__sql_read_job() reads. Jobs that are due and jobs whose lease has expired
-- are reported as ready, even before maintenance has moved them.
j.queue,
IF(w.worker IS NULL, {unreserved_state}, {RESERVED}), -- the state; `w` is from join_live_worker
j.rank, j.available_at, j.id, j.name, j.version, j.unique_key, {counter_columns}, j.died_at,
j.reason, j.rescued, w.id, {lease_expiry(w)}, j.cancel,
{header}, {body}, {error}, {history}, {result},
-- When a finished job will be deleted.
CASE j.state_or_worker WHEN {STATE_DONE} THEN j.due
                       WHEN {STATE_DEAD} THEN j.keep_until END,
j.group_name, j.admission, j.journaled, j.tracked, j.dedup_ms,
-- Whether the job owns its unique key, or is the "successor" that waits for it.
CASE j.key_state WHEN {KEY_OWNER} THEN {UNIQUE_OWNER}
                 WHEN {KEY_SUCCESSOR} THEN {UNIQUE_SUCCESSOR} END,
j.block_key = j.group_name, -- whether it goes ahead of the other jobs that wait for its limit
j.has_attachments, j.awaited, j.seq, {omitted_bytes}

-- fragment: columns_without_large
-- Leaves out a large body or result, and reports the size of the omitted body.
{job_columns(j.header, IF(LENGTH(j.body) > {LARGE_BYTES}, NULL, j.body), j.error, j.history,
    IF(j.state_or_worker = {STATE_DONE} AND LENGTH(j.result) > {LARGE_BYTES}, NULL, j.result),
    IF(LENGTH(j.body) > {LARGE_BYTES}, LENGTH(j.body), 0))}

-- fragment: join_live_worker
-- `w` is NULL unless a worker with a valid lease has reserved the job. lease_expiry uses
-- :server_start, because every worker gets time to reconnect after the server restarts.
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}

-- name: job_find
-- params: server_start, id, queue
SELECT {job_columns(j.header, j.body, j.error, j.history, j.result, 0)}
FROM jobqueue_job j {join_live_worker}
WHERE j.id = :id AND (:queue IS NULL OR j.queue = :queue);

-- name: job_find_without_large
-- params: server_start, id, queue
SELECT {columns_without_large}
FROM jobqueue_job j {join_live_worker}
WHERE j.id = :id AND (:queue IS NULL OR j.queue = :queue);

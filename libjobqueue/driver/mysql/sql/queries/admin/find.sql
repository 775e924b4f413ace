-- SPDX-License-Identifier: MIT
--
-- The columns that lookups and listings return for the job `j`. Its worker `w` is NULL unless the
-- lease is still valid.

-- fragment: job_columns(header, body, error, history, result, omitted_bytes)
-- The columns that jobq__sql_read_jobs() reads. Those that can be large are arguments, so that a
-- query can leave them out.
j.queue,
-- A job that is due, or whose lease has expired, is reported as ready before maintenance moves it.
IF(w.worker IS NULL, {reported_state(j)}, {RESERVED}) AS state,
j.rank,
j.available_at,
j.id,
j.name,
j.version,
j.unique_key,
{counter_columns},
j.died_at,
j.reason,
j.rescued,
w.id AS worker_id,
{lease_expiry(w)} AS reserved_until,
j.cancel,
{header} AS header,
{body} AS body,
{error} AS error,
{history} AS history,
{result} AS result,
CASE j.state_or_worker
    WHEN {STATE_DONE} THEN j.due
    WHEN {STATE_DEAD} THEN j.keep_until
END AS retained_until,
j.group_name,
j.admission,
j.journaled,
j.tracked,
j.dedup_ms,
CASE j.key_state
    WHEN {KEY_OWNER} THEN {UNIQUE_OWNER}
    WHEN {KEY_SUCCESSOR} THEN {UNIQUE_SUCCESSOR}
END AS unique_key_role,
{is_at_front_of_group} AS is_at_front_of_group,
j.has_attachments,
j.awaited,
j.seq,
{omitted_bytes} AS omitted_body_bytes

-- fragment: all_columns
{job_columns(j.header, j.body, j.error, j.history, j.result, 0)}

-- fragment: columns_without_large
-- Leaves out a large body or result, and reports the size of the omitted body.
{job_columns(
    j.header,
    IF(LENGTH(j.body) > {LARGE_BYTES}, NULL, j.body),
    j.error,
    j.history,
    IF(j.state_or_worker = {STATE_DONE} AND LENGTH(j.result) > {LARGE_BYTES}, NULL, j.result),
    IF(LENGTH(j.body) > {LARGE_BYTES}, LENGTH(j.body), 0)
)}

-- fragment: columns_without_payload
{job_columns(NULL, NULL, NULL, NULL, NULL, 0)}

-- name: jobs_find
-- params: server_start, ids, queue
SELECT {all_columns}
FROM jobqueue_job j FORCE INDEX (jobqueue_job_id)
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}
WHERE j.id IN (:ids)
    AND (:queue IS NULL OR j.queue = :queue);

-- name: jobs_find_without_large
-- params: server_start, ids, queue
SELECT {columns_without_large}
FROM jobqueue_job j FORCE INDEX (jobqueue_job_id)
LEFT JOIN jobqueue_worker w ON w.worker = j.state_or_worker AND {lease_expiry(w)} > {now}
WHERE j.id IN (:ids)
    AND (:queue IS NULL OR j.queue = :queue);

-- SPDX-License-Identifier: MIT
--
-- Finding out why the INSERT of a job hit a duplicate key.

-- fragment: retained_until
-- When the retention of a done job (`due`) or a dead job (keep_until) ends. NULL for other jobs.
IF(state_or_worker = {STATE_DONE}, due, keep_until)

-- fragment: is_expired
-- The id of an expired job is free for reuse, even before maintenance deletes the row.
({retained_until} <= {now} IS TRUE)

-- name: id_lookup
-- Returns no row if the id is unused.
-- params: id
SELECT IF({is_expired}, seq, 0) AS expired_seq,
    journaled AND state_or_worker = {STATE_DEAD} AS must_report_deletion
FROM jobqueue_job
WHERE id = :id;

-- name: expired_job_delete
-- params: seq
DELETE j, a
FROM jobqueue_job j FORCE INDEX (PRIMARY)
LEFT JOIN jobqueue_attachment a FORCE INDEX (PRIMARY) ON j.has_attachments AND a.job = j.seq
WHERE seq = :seq AND {is_expired};

-- name: key_owner_get
-- params: queue, unique_key
SELECT id
FROM jobqueue_job
WHERE queue = :queue
    AND unique_key = :unique_key
    AND key_state = {KEY_OWNER};

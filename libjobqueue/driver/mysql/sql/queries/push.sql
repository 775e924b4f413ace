-- SPDX-License-Identifier: MIT
--
-- Inserts new jobs, and finds out why an INSERT hit a duplicate key (push.h). insert_jobs can store
-- any job. The two statements after it are cheaper forms for the most common kind of job.
--
-- The row in [brackets] is repeated for each job. Within a row, a column name stands for the value
-- given to that column earlier in the same row. common.sql defines the names in braces, such as
-- {now} for the server's clock, and ../schema.sql describes the columns.

-- name: insert_jobs
-- :at is an absolute due time, or 0 to use :delay. A due job that has a group starts as blocked: it
-- waits for the group's limits, and block_key sorts it with the rest of that group.
--
-- To save a round trip, the INSERT also validates that the client knows the current queue
-- capacities and that the server is not a replica. If not, it fails on purpose by setting the state
-- to NULL. push.c then reloads the capacities or reconnects, and tries again.
-- params: id, queue, name, version, rank, key, header, body, capacity_version, at, delay
-- params: group, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job (
    id, queue, name, version, `rank`, unique_key, header, body,
    group_name, journaled, tracked, dedup_ms,
    enqueued_at, deadline_base, key_state, available_at, state_or_worker, due, block_key
) VALUES [(
    :id, :queue, :name, :version, :rank, :key, :header, :body,
    :group, :journaled, :tracked, :dedup_ms,
    {now},                                                                  -- enqueued_at
    enqueued_at,                                                            -- deadline_base
    IF(unique_key IS NULL, NULL, {KEY_OWNER}),                              -- key_state
    GREATEST(enqueued_at, IF(:at > 0, :at, enqueued_at + :delay)),          -- available_at
    CASE                                                                    -- state_or_worker
        WHEN {capacity_version} <> :capacity_version OR {is_read_only} THEN NULL
        WHEN available_at > enqueued_at THEN {STATE_DELAYED}
        WHEN group_name IS NULL THEN {STATE_READY}
        ELSE {STATE_BLOCKED}
    END,
    IF(available_at > enqueued_at, available_at, NULL),                     -- due
    IF(state_or_worker = {STATE_BLOCKED}, CONCAT(group_name, X'00'), X'')   -- block_key
),];

-- name: insert_plain_jobs
-- For jobs that are ready at once and need none of the omitted columns.
-- params: id, queue, name, version, rank, key, header, body, capacity_version
INSERT INTO jobqueue_job (
    id, queue, name, version, `rank`, unique_key, header, body,
    enqueued_at, deadline_base, available_at, key_state,
    state_or_worker
) VALUES [(
    :id, :queue, :name, :version, :rank, :key, :header, :body,
    {now}, enqueued_at, enqueued_at, IF(unique_key IS NULL, NULL, {KEY_OWNER}),
    IF({capacity_version} <> :capacity_version OR {is_read_only}, NULL, {STATE_READY})
),];

-- name: insert_plain_job_unvalidated
-- For one such job, if another INSERT has just passed the validation. The state defaults to ready.
-- params: id, queue, name, version, rank, key, header, body
INSERT INTO jobqueue_job (
    id, queue, name, version, `rank`, unique_key, header, body,
    enqueued_at, deadline_base, available_at, key_state
) VALUES (
    :id, :queue, :name, :version, :rank, :key, :header, :body,
    {now}, enqueued_at, enqueued_at, IF(unique_key IS NULL, NULL, {KEY_OWNER})
);

-- fragment: is_expired
-- Whether the retention of a done or dead job has ended. Its id is then free for reuse, even before
-- maintenance deletes the row.
(IF(state_or_worker = {STATE_DONE}, due, keep_until) <= {now} IS TRUE)

-- name: id_lookup
-- Returns no row if the id is unused, the primary key of an expired job, or 0 for any other job.
-- The second column tells whether deleting the job must be reported to its batch or chain
-- (journal.c).
-- params: id
SELECT IF({is_expired}, seq, 0) AS expired_seq,
    journaled AND state_or_worker = {STATE_DEAD} AS uses_journal
FROM jobqueue_job WHERE id = :id;

-- name: expired_job_delete
-- params: seq
{delete_jobs} WHERE seq = :seq AND {is_expired};

-- name: key_owner_get
-- Returns the job that holds a unique key.
-- params: queue, key
SELECT id FROM jobqueue_job WHERE queue = :queue AND unique_key = :key AND key_state = {KEY_OWNER};

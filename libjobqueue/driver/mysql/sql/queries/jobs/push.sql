-- SPDX-License-Identifier: MIT
--
-- Inserts new jobs. The three statements go from the cheapest to the most general. A "plain" job is
-- ready at once, and needs none of the columns that only insert_jobs sets.
--
-- Within a row, a column name stands for the value given to that column earlier in the same row.

-- fragment: is_client_outdated
-- Whether a queue's capacity has changed since the client read the capacities, or the server has
-- become a replica. To save a round trip, the INSERT itself validates this, and fails on purpose by
-- setting the job's state to NULL. push.c then reloads the capacities or reconnects, and tries
-- again.
{current_capacity_version} <> :known_capacity_version OR {is_read_only}

-- name: insert_plain_job_unvalidated
-- For one job, if another INSERT has just passed that validation. The state defaults to ready.
-- params: id, queue, name, version, rank, unique_key, header, body
INSERT INTO jobqueue_job (
    id, queue, name, version, `rank`, unique_key, header, body,
    enqueued_at, deadline_base, available_at, key_state
) VALUES (
    :id, :queue, :name, :version, :rank, :unique_key, :header, :body,
    {now},                                                                      -- enqueued_at
    enqueued_at,                                                                -- deadline_base
    enqueued_at,                                                                -- available_at
    IF(unique_key IS NULL, NULL, {KEY_OWNER})                                   -- key_state
);

-- name: insert_plain_jobs
-- params: id, queue, name, version, rank, unique_key, header, body, known_capacity_version
INSERT INTO jobqueue_job (
    id, queue, name, version, `rank`, unique_key, header, body,
    enqueued_at, deadline_base, available_at, key_state, state_or_worker
) VALUES [(
    :id, :queue, :name, :version, :rank, :unique_key, :header, :body,
    {now},                                                                      -- enqueued_at
    enqueued_at,                                                                -- deadline_base
    enqueued_at,                                                                -- available_at
    IF(unique_key IS NULL, NULL, {KEY_OWNER}),                                  -- key_state
    IF({is_client_outdated}, NULL, {STATE_READY})                               -- state_or_worker
),];

-- name: insert_jobs
-- :run_at is an absolute due time, or 0 to use :delay.
-- params: id, queue, name, version, rank, unique_key, header, body, known_capacity_version
-- params: run_at, delay, group_name, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job (
    id, queue, name, version, `rank`, unique_key, header, body, group_name,
    journaled,
    tracked, dedup_ms,
    enqueued_at, deadline_base, key_state, available_at, state_or_worker,
    due,
    block_key
) VALUES [(
    :id, :queue, :name, :version, :rank, :unique_key, :header, :body, :group_name,
    :journaled,
    :tracked, :dedup_ms,
    {now},                                                                      -- enqueued_at
    enqueued_at,                                                                -- deadline_base
    IF(unique_key IS NULL, NULL, {KEY_OWNER}),                                  -- key_state
    GREATEST(enqueued_at, IF(:run_at > 0, :run_at, enqueued_at + :delay)),      -- available_at
    CASE                                                                        -- state_or_worker
        WHEN {is_client_outdated} THEN NULL
        WHEN available_at > enqueued_at THEN {STATE_DELAYED}
        WHEN group_name IS NULL THEN {STATE_READY}
        ELSE {STATE_BLOCKED}
    END,
    IF(available_at > enqueued_at, available_at, NULL),                         -- due
    IF(state_or_worker = {STATE_BLOCKED}, {normal_block_key(group_name)}, X'')  -- block_key
),];

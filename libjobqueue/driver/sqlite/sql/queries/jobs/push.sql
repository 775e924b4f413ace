-- SPDX-License-Identifier: MIT
--
-- Inserting a job and its index entry.

-- name: insert_job
-- params: queue, rank, version, due, now, id, name, unique_key, header, body, key_state
-- params: group_name, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job (
    queue, rank, version, available_at, enqueued_at, deadline_base, id, name, unique_key, header,
    body, key_state, group_name, journaled, tracked, dedup_ms
) VALUES (
    :queue,
    :rank,
    :version,
    :due,        -- available_at
    :now,        -- enqueued_at
    :now,        -- deadline_base
    :id,
    :name,
    :unique_key,
    :header,
    :body,
    :key_state,
    :group_name,
    :journaled,
    :tracked,
    :dedup_ms
);

-- name: insert_ready_entry
-- params: queue, rank, due, seq
INSERT INTO jobqueue_ready (queue, rank, available_at, seq) VALUES (:queue, :rank, :due, :seq);

-- name: insert_delayed_entry
-- params: queue, rank, due, seq
INSERT INTO jobqueue_delayed (queue, rank, due, seq) VALUES (:queue, :rank, :due, :seq);

-- The jobs of a bulk push have consecutive primary keys, so one of the next three statements
-- inserts all their entries at once.

-- name: insert_ready_range
-- params: queue, rank, due, first_seq, last_seq
INSERT INTO jobqueue_ready (queue, rank, available_at, seq)
SELECT :queue, :rank, :due, seq FROM jobqueue_job WHERE seq BETWEEN :first_seq AND :last_seq;

-- name: insert_delayed_range
-- params: queue, rank, due, first_seq, last_seq
INSERT INTO jobqueue_delayed (queue, rank, due, seq)
SELECT :queue, :rank, :due, seq FROM jobqueue_job WHERE seq BETWEEN :first_seq AND :last_seq;

-- name: insert_blocked_range
-- Reads the due time from each job, because keep_group_order may have changed it.
-- params: queue, rank, unused_due, first_seq, last_seq
INSERT INTO jobqueue_blocked (queue, group_name, rank, available_at, seq)
SELECT :queue, group_name, :rank, available_at, seq
FROM jobqueue_job
WHERE seq BETWEEN :first_seq AND :last_seq;

-- name: find_id
-- params: id, now
SELECT seq, keep_until <= :now AS is_expired FROM jobqueue_job WHERE id = :id;

-- name: find_key_owner
-- Selects the id of the job that a push is a duplicate of. It is NULL if the owner is ending and
-- has no successor.
-- params: queue, unique_key
SELECT CASE
    WHEN EXISTS({ending_owner(:queue, :unique_key)}) THEN ({key_successor(:queue, :unique_key)})
    ELSE id
END
FROM ({key_owner(:queue, :unique_key)});

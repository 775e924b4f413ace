-- SPDX-License-Identifier: MIT
--
-- Inserting jobs and their index entries. An index entry is a job's row in jobqueue_ready,
-- jobqueue_delayed or jobqueue_blocked (for jobs that wait for a limit). `rank` encodes the
-- priority, and `seq` is the job's primary key. `deadline_base` is the time from which relative
-- deadlines, such as the expiry, count. `key_state` says whether the job owns its unique key or
-- waits for another job to release it.
--
-- The jobs of a bulk push have consecutive primary keys, so a *_range statement inserts all their
-- entries at once.

-- name: insert_job
-- :journaled reports the job's end to its batch or chain, :tracked keeps its result, and :dedup_ms
-- keeps its id in use after it ends.
-- params: queue, rank, version, due, now, id, name, unique_key, header, body, key_state
-- params: group_name, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job (
    queue, rank, version, available_at, enqueued_at, deadline_base, id, name, unique_key, header,
    body, key_state, group_name, journaled, tracked, dedup_ms
) VALUES (:queue, :rank, :version, :due, :now, :now, :id, :name, :unique_key, :header, :body,
    :key_state, :group_name, :journaled, :tracked, :dedup_ms);

-- name: insert_ready_entry
-- params: queue, rank, due, seq
INSERT INTO jobqueue_ready (queue, rank, available_at, seq) VALUES (:queue, :rank, :due, :seq);

-- name: insert_ready_range
-- params: queue, rank, due, first_seq, last_seq
INSERT INTO jobqueue_ready (queue, rank, available_at, seq)
SELECT :queue, :rank, :due, seq FROM jobqueue_job WHERE seq BETWEEN :first_seq AND :last_seq;

-- name: insert_delayed_entry
-- params: queue, rank, due, seq
INSERT INTO jobqueue_delayed (queue, rank, due, seq) VALUES (:queue, :rank, :due, :seq);

-- name: insert_delayed_range
-- params: queue, rank, due, first_seq, last_seq
INSERT INTO jobqueue_delayed (queue, rank, due, seq)
SELECT :queue, :rank, :due, seq FROM jobqueue_job WHERE seq BETWEEN :first_seq AND :last_seq;

-- name: insert_blocked_range
-- Ignores :due, because the caller may have raised available_at to keep the jobs in push order.
-- params: queue, rank, due, first_seq, last_seq
INSERT INTO jobqueue_blocked (queue, group_name, rank, available_at, seq)
SELECT :queue, group_name, :rank, available_at, seq FROM jobqueue_job
WHERE seq BETWEEN :first_seq AND :last_seq;

-- name: find_id
-- params: id, now
SELECT seq, keep_until <= :now AS is_expired FROM jobqueue_job WHERE id = :id;

-- name: find_key_owner
-- Returns the id of the job that holds the unique key. The fragment is in common.sql.
-- params: queue, unique_key
{key_owner(:queue, :unique_key)};

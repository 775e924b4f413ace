-- SPDX-License-Identifier: MIT
--
-- The statements that run in the application's transaction, on its connection. Each parameter may
-- appear only once. The casts are for clients that bind every value as a string.
--
-- SQLite has no stored procedures, so tx_push and tx_done insert into a view whose trigger does the
-- work.

-- name: tx_push
-- Returns the job's id and a result such as 'stored' or 'duplicate'. A trigger cannot return
-- values, so it leaves them in the one-row table jobqueue_push_result.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, group_name, journaled, deferred, tracked, dedup_ms
INSERT INTO jobqueue_push (
    id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, on_duplicate,
    max_wait_ms, group_name, journaled, is_deferred, tracked, dedup_ms
) VALUES (
    CAST(:id AS TEXT),
    CAST(:queue AS TEXT),
    CAST(:name AS TEXT),
    CAST(:version AS INTEGER),
    CAST(:priority AS INTEGER),
    CAST(:delay_ms AS INTEGER),
    CAST(:at_ms AS INTEGER),
    CAST(:unique_key AS TEXT),
    CAST(:header AS BLOB),
    CAST(:body AS BLOB),
    CAST(:replaces AS INTEGER),
    CAST(:max_wait_ms AS INTEGER),
    CAST(:group_name AS TEXT),
    CAST(:journaled AS INTEGER),
    CAST(:deferred AS INTEGER),
    CAST(:tracked AS INTEGER),
    CAST(:dedup_ms AS INTEGER)
)
RETURNING
    (SELECT job_id FROM jobqueue_push_result) AS id,
    (SELECT result FROM jobqueue_push_result) AS result;

-- name: tx_done
-- Completes a reserved job, or fails if the worker has lost the reservation.
-- params: seq, nonce, keep_ms, result, history, tombstone
INSERT INTO jobqueue_done (seq, nonce, keep_ms, result, history, tombstone) VALUES (
    CAST(:seq AS INTEGER),
    CAST(:nonce AS INTEGER),
    CAST(:keep_ms AS INTEGER),
    CAST(:result AS BLOB),
    CAST(:history AS BLOB),
    CAST(:tombstone AS INTEGER)
);

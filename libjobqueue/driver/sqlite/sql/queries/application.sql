-- SPDX-License-Identifier: MIT
--
-- Pushing and completing a job on the application's own connection, so that this commits or rolls
-- back together with the application's data.
--
-- SQLite has no stored procedures, so both statements insert into a view whose trigger does the
-- work (see ../schema/). The casts are for clients that bind every value as a string.

-- name: tx_push
-- Returns the job's id and a result such as 'stored' or 'duplicate'. A trigger cannot return
-- values, so it leaves them in the one-row table jobqueue_push_result.
--
-- :deferred marks a push that PostgreSQL and MySQL would apply only after the commit. To behave
-- like them, SQLite then ignores the queue's capacity and always reports 'stored'.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, group_name, journaled, deferred, tracked, dedup_ms
INSERT INTO jobqueue_push (
    id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, on_duplicate,
    max_wait_ms, group_name, journaled, is_deferred, tracked, dedup_ms
) VALUES (
    CAST(:id AS TEXT),
    CAST(:queue AS TEXT),
    CAST(:name AS TEXT),
    CAST(:version AS INTEGER),     -- the version of the payload
    CAST(:priority AS INTEGER),
    CAST(:delay_ms AS INTEGER),
    CAST(:at_ms AS INTEGER),       -- an absolute due time
    CAST(:unique_key AS TEXT),
    CAST(:header AS BLOB),         -- the job's options
    CAST(:body AS BLOB),           -- its payload
    CAST(:replaces AS INTEGER),    -- on_duplicate: 1 overwrites a job with the same unique key
    CAST(:max_wait_ms AS INTEGER), -- how far beyond its first push that job may be postponed
    CAST(:group_name AS TEXT),     -- what limits count the job under, such as a customer
    CAST(:journaled AS INTEGER),   -- whether to report its end to its batch or chain
    CAST(:deferred AS INTEGER),
    CAST(:tracked AS INTEGER),     -- whether to keep its result
    CAST(:dedup_ms AS INTEGER)     -- how long its id stays in use after it ends
)
RETURNING
    (SELECT job_id FROM jobqueue_push_result) AS id,
    (SELECT result FROM jobqueue_push_result) AS result;

-- name: tx_done
-- Completes a reserved job, or fails if the worker has lost the reservation.
-- params: seq, nonce, keep_ms, result, history, tombstone
INSERT INTO jobqueue_done (seq, nonce, keep_ms, result, history, tombstone) VALUES (
    CAST(:seq AS INTEGER),      -- the job's primary key
    CAST(:nonce AS INTEGER),    -- the random number that identifies the reservation
    CAST(:keep_ms AS INTEGER),  -- how long to keep the done job; 0 deletes it
    CAST(:result AS BLOB),
    CAST(:history AS BLOB),     -- the history entry of this attempt
    CAST(:tombstone AS INTEGER) -- keep it without its payload, only to detect a repeated push
);

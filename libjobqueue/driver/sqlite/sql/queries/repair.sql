-- SPDX-License-Identifier: MIT
--
-- Repairs a queue that reserve.c has found inconsistent, for example because a job was deleted by
-- hand. A ready job must have exactly one entry: in jobqueue_rescued if it was recovered from a
-- dead worker, and otherwise in jobqueue_ready. An entry repeats the job's primary key (seq),
-- queue, priority (rank) and due time.

-- fragment: has_waiting_job(entry)
EXISTS (
    SELECT 1
    FROM jobqueue_job job
    WHERE job.seq = {entry}.seq
        AND job.state = {LIVE} -- neither done nor dead
        AND job.queue = {entry}.queue
        AND job.rank = {entry}.rank
        AND job.available_at = {entry}.available_at
        AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved WHERE seq = job.seq)
)

-- name: delete_stale_rescued
-- params: queue
DELETE FROM jobqueue_rescued AS entry
WHERE queue = :queue AND NOT {has_waiting_job(entry)};

-- name: delete_stale_ready
-- A job that is in both tables keeps only its entry in jobqueue_rescued.
-- params: queue
DELETE FROM jobqueue_ready AS entry
WHERE (queue = :queue AND NOT {has_waiting_job(entry)})
    OR (queue = :queue AND (rank, available_at, seq) IN (
        SELECT rank, available_at, seq FROM jobqueue_rescued WHERE queue = :queue
    ));

-- SPDX-License-Identifier: MIT
--
-- A ready job must have exactly one index entry, which matches its row. These statements restore
-- that, for example after a job was deleted by hand.

-- fragment: has_waiting_job(entry)
EXISTS (
    SELECT 1
    FROM jobqueue_job job
    WHERE job.seq = {entry}.seq
        AND job.state = {LIVE}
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

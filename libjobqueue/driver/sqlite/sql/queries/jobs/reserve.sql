-- SPDX-License-Identifier: MIT
--
-- Reserving jobs. The three steps run in one transaction.

-- Step 1: read the first jobs of both tables. reserve.c merges them until it has enough.

-- fragment: select_first_jobs(table)
-- The columns must match COLUMN_* in reserve.c.
SELECT entry.rank, entry.available_at, entry.seq,
    job.id, job.name, job.version, job.unique_key, job.cancel,
    job.deliveries, job.failures, job.crashes, job.releases, job.stalls, job.snoozes,
    job.snoozed_since, job.snoozed_for, job.due_since, job.fence, job.enqueued_at,
    job.deadline_base, job.suspensions,
    job.admission, job.journaled, job.tracked, job.dedup_ms, job.has_attachments, job.group_name,
    job.header, job.body
FROM {table} entry
CROSS JOIN jobqueue_job job ON job.seq = entry.seq
WHERE entry.queue = :queue
ORDER BY entry.rank, entry.available_at, entry.seq
LIMIT :limit

-- name: select_ready
-- params: queue, limit
{select_first_jobs(jobqueue_ready)};

-- name: select_rescued
-- params: queue, limit
{select_first_jobs(jobqueue_rescued)};

-- Step 2: insert a reservation for each job that was taken.

-- fragment: is_taken
-- The jobs were taken from the front of the table, so the sort key of the last identifies them all.
queue = :queue AND (rank, available_at, seq) <= (:last_rank, :last_time, :last_seq)

-- name: reserve_ready
-- params: queue, last_rank, last_time, last_seq, worker, nonce
INSERT INTO jobqueue_reserved (seq, worker, queue, nonce)
SELECT seq, :worker, queue, :nonce FROM jobqueue_ready WHERE {is_taken};

-- name: reserve_rescued
-- params: queue, last_rank, last_time, last_seq, worker, nonce
INSERT INTO jobqueue_reserved (seq, worker, queue, nonce)
SELECT seq, :worker, queue, :nonce FROM jobqueue_rescued WHERE {is_taken};

-- Step 3: delete their entries.

-- name: delete_ready_prefix
-- params: queue, last_rank, last_time, last_seq
DELETE FROM jobqueue_ready WHERE {is_taken};

-- name: delete_rescued_prefix
-- params: queue, last_rank, last_time, last_seq
DELETE FROM jobqueue_rescued WHERE {is_taken};

-- ---- repair -------------------------------------------------------------------------------------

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

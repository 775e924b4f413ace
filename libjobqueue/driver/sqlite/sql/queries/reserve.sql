-- SPDX-License-Identifier: MIT
--
-- Reserving jobs. Ready jobs have an entry in jobqueue_ready, or in jobqueue_rescued if they were
-- recovered from a worker whose lease expired. Both tables are sorted by `rank` (the encoded
-- priority), due time and `seq` (the job's primary key). reserve.c runs the three steps below in
-- one transaction.
--
-- A name in braces is a fragment (macro), which is inserted at build time.

-- Step 1: read the first jobs of both tables. reserve.c merges them until it has enough.

-- fragment: select_first_jobs(table)
-- The columns must match COLUMN_* in reserve.c, and ../schema/job.sql describes them. CROSS JOIN
-- only fixes the join order.
SELECT entry.rank, entry.available_at, entry.seq,
    job.id, job.name, job.version, job.unique_key, job.cancel,
    -- The counters and times from which the worker decides on retries and deadlines.
    job.deliveries, job.failures, job.crashes, job.releases, job.stalls, job.snoozes,
    job.snoozed_since, job.snoozed_for, job.fence, job.enqueued_at, job.deadline_base,
    job.suspensions,
    -- Which optional features the job uses, such as limits, batches and stored results.
    job.admission, job.journaled, job.tracked, job.dedup_ms, job.has_attachments, job.group_name,
    -- Its options and payload.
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

-- Step 2: insert a reservation for each job that was taken. :nonce is a random number that the
-- worker must present to acknowledge the jobs.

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

-- SPDX-License-Identifier: MIT
--
-- Reserving jobs. Ready jobs have an entry in jobqueue_ready, or in jobqueue_rescued if they were
-- recovered from a worker whose lease expired. Both tables are sorted by `rank` (the encoded
-- priority), due time and `seq` (the job's primary key). In one transaction, reserve.c does this:
--
-- 1. It reads the first jobs of both tables (select_*), and merges them until it has enough.
-- 2. It copies the entries that it took, a prefix of each table, to jobqueue_reserved (reserve_*).
--    :nonce is a random number that the worker must present to acknowledge the jobs.
-- 3. It deletes those entries (delete_*_prefix).
--
-- A name in braces is a constant or a fragment, which is inserted at build time.

-- fragment: first_jobs(table)
-- The columns must match COLUMN_* in reserve.c. CROSS JOIN only fixes the join order.
SELECT e.rank, e.available_at, e.seq, j.id, j.name, j.version, j.unique_key, j.cancel,
    j.deliveries, j.failures, j.crashes, j.releases, j.stalls, j.snoozes,
    j.snoozed_since, j.snoozed_for, j.fence, j.enqueued_at, j.deadline_base, j.suspensions,
    j.admission, j.journaled, j.tracked, j.dedup_ms, j.has_attachments, j.group_name, j.header,
    j.body
FROM {table} e
CROSS JOIN jobqueue_job j ON j.seq = e.seq
WHERE e.queue = :queue
ORDER BY e.rank, e.available_at, e.seq
LIMIT :limit

-- fragment: prefix_of(table)
-- The entries up to and including the last one that reserve.c has taken.
{table} WHERE queue = :queue AND (rank, available_at, seq) <= (:last_rank, :last_time, :last_seq)

-- fragment: reserve_prefix(table)
INSERT INTO jobqueue_reserved (seq, worker, queue, nonce)
SELECT seq, :worker, queue, :nonce FROM {prefix_of({table})}

-- name: select_ready
-- params: queue, limit
{first_jobs(jobqueue_ready)};

-- name: reserve_ready
-- params: queue, last_rank, last_time, last_seq, worker, nonce
{reserve_prefix(jobqueue_ready)};

-- name: delete_ready_prefix
-- params: queue, last_rank, last_time, last_seq
DELETE FROM {prefix_of(jobqueue_ready)};

-- name: select_rescued
-- params: queue, limit
{first_jobs(jobqueue_rescued)};

-- name: reserve_rescued
-- params: queue, last_rank, last_time, last_seq, worker, nonce
{reserve_prefix(jobqueue_rescued)};

-- name: delete_rescued_prefix
-- params: queue, last_rank, last_time, last_seq
DELETE FROM {prefix_of(jobqueue_rescued)};

-- fragment: delete_stale_entries(table)
-- Repairs an inconsistent store: deletes the entries that do not match a waiting job.
DELETE FROM {table} AS e
WHERE queue = :queue AND NOT EXISTS (
    SELECT 1 FROM jobqueue_job j
    WHERE j.seq = e.seq AND j.state = {LIVE} AND j.queue = e.queue AND j.rank = e.rank
        AND j.available_at = e.available_at
        AND NOT EXISTS (SELECT 1 FROM jobqueue_reserved r WHERE r.seq = j.seq))

-- name: delete_stale_ready
-- The OR extends the fragment's WHERE clause to the entries that are also in jobqueue_rescued.
-- params: queue
{delete_stale_entries(jobqueue_ready)} OR (queue = :queue AND (rank, available_at, seq) IN (
    SELECT r.rank, r.available_at, r.seq FROM jobqueue_rescued r WHERE r.queue = :queue));

-- name: delete_stale_rescued
-- params: queue
{delete_stale_entries(jobqueue_rescued)};

-- SPDX-License-Identifier: MIT
--
-- A job counts as ready as soon as its delay or its worker's lease has ended, even before
-- maintenance has moved it. The query therefore takes the next :limit jobs from each place where a
-- ready job can be, and merges them.
-- include: find.sql
-- include: list.sql

-- name: list_ready
-- params: boot, uptime, now, keys_only, omits_large, queue, limit
-- params: after_rank, after_time, after_seq
WITH ready AS (
    SELECT rank AS sort_rank, available_at AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_ready
    WHERE queue = :queue
        AND (rank, available_at, seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY rank, available_at, seq
    LIMIT :limit
),
rescued AS (
    SELECT rank AS sort_rank, available_at AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_rescued
    WHERE queue = :queue
        AND (rank, available_at, seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY rank, available_at, seq
    LIMIT :limit
),
-- Delayed jobs are indexed by time and not by rank, so they are read in two parts. Those with the
-- cursor's rank are already in order. Only those with later ranks need a sort.
due_with_same_rank AS (
    SELECT rank AS sort_rank, due AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_delayed
    WHERE queue = :queue
        AND due <= :now
        AND :after_rank >= 0 -- skips the scan on the first page, whose cursor is negative
        AND rank = :after_rank
        AND (due, seq) > (:after_time, :after_seq)
    ORDER BY due, seq
    LIMIT :limit
),
due_with_later_rank AS (
    SELECT rank AS sort_rank, due AS sort_time, seq AS sort_seq, seq
    FROM jobqueue_delayed
    WHERE queue = :queue
        AND due <= :now
        AND rank > :after_rank
        AND :after_rank < {RANKS} - 1 -- skips the scan if there is no later rank
    ORDER BY rank, due, seq
    LIMIT :limit
),
held_by_dead_workers AS (
    SELECT job.rank AS sort_rank, job.available_at AS sort_time, job.seq AS sort_seq, job.seq
    FROM jobqueue_worker worker
    CROSS JOIN jobqueue_reserved reservation
        ON reservation.worker = worker.key AND reservation.queue = :queue
    CROSS JOIN jobqueue_job job ON job.seq = reservation.seq
    WHERE NOT {is_alive(worker)}
        AND (job.rank, job.available_at, job.seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY job.rank, job.available_at, job.seq
    LIMIT :limit
),
page AS (
    SELECT * FROM ready
    UNION ALL SELECT * FROM rescued
    UNION ALL SELECT * FROM due_with_same_rank
    UNION ALL SELECT * FROM due_with_later_rank
    UNION ALL SELECT * FROM held_by_dead_workers
    ORDER BY sort_rank, sort_time, sort_seq
    LIMIT :limit
)
{select_jobs_of(page)};

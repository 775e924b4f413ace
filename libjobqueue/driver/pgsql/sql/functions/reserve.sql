-- SPDX-License-Identifier: MIT
--
-- Reserves jobs from `ready` and `rescued`, which are both sorted in delivery order.

-- Moves the first unlocked entries of a queue to `reserved`. Returns their jobs in delivery order
-- (NULL if there are none), the total size of their payloads, and how many were rescued.
--
-- The job that reaches max_bytes is still taken, so that no job is too large. With a limit of 100:
--
--   ordinal   size   bytes_before   chosen
--   1         60     0              yes
--   2         70     60             yes
--   3         10     130            no
CREATE OR REPLACE FUNCTION @.reserve(
    queue_name text,
    worker_key int,
    new_nonce bigint,
    -- The mark of each rank. mark_at is NULL to start at the beginning.
    mark_at bigint[], mark_seq bigint[],
    max_jobs bigint,
    max_rescued bigint,
    -- NULL for no limit.
    max_bytes bigint,
    OUT seqs bigint[], OUT bytes bigint, OUT rescued_count bigint
) LANGUAGE plpgsql AS $$
BEGIN
    WITH from_ready AS MATERIALIZED (
        -- ready_ranges() returns one row per rank, the most urgent first. The outer LIMIT ends the
        -- scan as soon as there are enough jobs.
        SELECT head.*
        FROM @.ready_ranges(mark_at, mark_seq) scan, LATERAL (
            SELECT ctid AS row_id, false AS is_rescued, rank, available_at, seq, size
            FROM @.ready
            WHERE queue = queue_name
                AND rank = scan.rank
                AND (available_at, seq) > (scan.after_at, scan.after_seq)
            ORDER BY available_at, seq
            LIMIT max_jobs
            FOR UPDATE SKIP LOCKED
        ) head
        LIMIT max_jobs
    ), from_rescued AS MATERIALIZED (
        SELECT ctid AS row_id, true AS is_rescued, rank, available_at, seq, size
        FROM @.rescued
        WHERE queue = queue_name
        ORDER BY rank, available_at, seq
        LIMIT least(max_jobs, max_rescued)
        FOR UPDATE SKIP LOCKED
    ), candidates AS (
        SELECT *,
            row_number() OVER delivery_order AS ordinal,
            (sum(size) OVER delivery_order) - size AS bytes_before
        FROM (SELECT * FROM from_ready UNION ALL SELECT * FROM from_rescued) entry
        WINDOW delivery_order AS (ORDER BY rank, available_at, seq ROWS UNBOUNDED PRECEDING)
    ), chosen AS MATERIALIZED (
        SELECT *
        FROM candidates
        WHERE ordinal <= max_jobs
            AND (max_bytes IS NULL OR bytes_before < max_bytes)
    ), delete_ready AS (
        DELETE FROM @.ready
        WHERE ctid = ANY (ARRAY(SELECT row_id FROM chosen WHERE NOT is_rescued))
    ), delete_rescued AS (
        DELETE FROM @.rescued
        WHERE ctid = ANY (ARRAY(SELECT row_id FROM chosen WHERE is_rescued))
    ), insert_reserved AS (
        INSERT INTO @.reserved (worker, seq, queue, nonce)
        SELECT worker_key, seq, queue_name, new_nonce FROM chosen
    )
    SELECT
        array_agg(seq ORDER BY ordinal),
        sum(size),
        count(*) FILTER (WHERE is_rescued)
    INTO seqs, bytes, rescued_count
    FROM chosen;
END $$;

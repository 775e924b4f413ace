-- SPDX-License-Identifier: MIT
--
-- Reserves jobs from `ready` and `rescued`, which are both sorted in delivery order.

-- ---- marks --------------------------------------------------------------------------------------

-- scan_start.c explains marks and epochs.

-- The marks of all queues arrive in flat arrays. Returns the part that belongs to one queue.
CREATE OR REPLACE FUNCTION @.queue_marks(marks bigint[], queue_index int) RETURNS bigint[]
LANGUAGE sql IMMUTABLE AS $$
    SELECT marks[(queue_index - 1) * {RANKS} + 1 : queue_index * {RANKS}]
$$;

-- Returns, for each rank in delivery order, the position after which the scan starts. mark_at is
-- NULL to start at the beginning. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.ready_ranges(mark_at bigint[], mark_seq bigint[])
RETURNS TABLE (rank int, after_at bigint, after_seq bigint) LANGUAGE sql IMMUTABLE AS $$
    SELECT
        i - 1 AS rank, -- Ranks count from 0, and arrays from 1.
        coalesce(mark_at[i], -1) AS after_at,
        coalesce(mark_seq[i], -1) AS after_seq
    FROM generate_series(1, {RANKS}) i
$$;

-- Checks for a ready job, locked or not.
CREATE OR REPLACE FUNCTION @.has_ready(
    queue_name text, known_epoch bigint, mark_at bigint[], mark_seq bigint[]
) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF known_epoch <> (SELECT coalesce(sum(epoch), 0) FROM @.scan_epoch WHERE queue = queue_name)
    THEN
        mark_at := NULL; -- The marks are outdated.
    END IF;

    RETURN EXISTS (SELECT FROM @.rescued WHERE queue = queue_name)
        OR EXISTS (
            SELECT FROM @.ready_ranges(mark_at, mark_seq) scan, LATERAL (
                SELECT FROM @.ready
                WHERE queue = queue_name
                    AND rank = scan.rank
                    AND (available_at, seq) > (scan.after_at, scan.after_seq)
                LIMIT 1
            ) head);
END $$;

-- Increments the epoch of each queue.
--
-- An application's open transaction may have locked a row of scan_epoch. To avoid waiting, this
-- increments any row that is not locked, or else inserts one under its own transaction id.
CREATE OR REPLACE FUNCTION @.advance_scan_epoch(queues text[]) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.scan_epoch AS existing (queue, txid, epoch)
    SELECT
        queue_name,
        coalesce(
            (SELECT txid FROM @.scan_epoch WHERE queue = queue_name LIMIT 1 FOR UPDATE SKIP LOCKED),
            txid_current()
        ) AS txid,
        1 AS epoch
    FROM (SELECT DISTINCT unnest(queues) AS queue_name) names
    ON CONFLICT (queue, txid) DO UPDATE SET epoch = existing.epoch + 1;
END $$;

-- ---- reserving ----------------------------------------------------------------------------------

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

-- ---- repair -------------------------------------------------------------------------------------

-- A second entry for one job makes reserve() fail with a unique violation, because it reserves the
-- job twice. The driver then calls delete_stale_entries().

-- Returns whether a row of `ready` or `rescued` matches a job that is really waiting.
CREATE OR REPLACE FUNCTION @.is_valid_entry(
    queue_name text, job_rank smallint, due_at bigint, job_seq bigint
) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM @.reserved WHERE seq = job_seq)
        AND (
            SELECT (state, queue, rank, available_at) = ({LIVE}, queue_name, job_rank, due_at)
            FROM @.job
            WHERE seq = job_seq
        ) IS TRUE; -- The subquery is NULL if the job does not exist.
END $$;

-- Deletes the invalid entries. A job with a valid entry in both tables keeps the one in `rescued`.
CREATE OR REPLACE FUNCTION @.delete_stale_entries(queues text[]) RETURNS void
LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    DELETE FROM @.rescued
    WHERE queue = ANY (queues)
        AND NOT @.is_valid_entry(queue, rank, available_at, seq);

    DELETE FROM @.ready ready
    WHERE queue = ANY (queues)
        AND (
            NOT @.is_valid_entry(queue, rank, available_at, seq)
            OR EXISTS (
                SELECT FROM @.rescued rescued
                WHERE (rescued.queue, rescued.rank, rescued.available_at, rescued.seq)
                    = (ready.queue, ready.rank, ready.available_at, ready.seq)
                OFFSET 0));
END $$;

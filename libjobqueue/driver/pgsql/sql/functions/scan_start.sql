-- SPDX-License-Identifier: MIT
--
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

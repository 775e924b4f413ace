-- SPDX-License-Identifier: MIT
--
-- The caller counts one `part` after the other. The part 'other' has the reserved and rescued jobs.
-- These are few, and are counted at once.

-- Counts up to max_jobs rows after the cursor after_*. Returns their number and the cursor of the
-- last one, or NULLs if there are none. Each table has its own sort order, and thus its own cursor:
--
--     part       lane          rank        time            seq
--     ready      (unused)      rank        available_at    seq
--     delayed    (unused)      (unused)    due             seq
--     blocked    group_name    place       available_at    seq
CREATE OR REPLACE FUNCTION @.count_backlog(
    queue_name text, part text, max_jobs bigint,
    after_lane bytea, after_rank bigint, after_time bigint, after_seq bigint,
    OUT total bigint, OUT last_lane bytea, OUT last_rank bigint, OUT last_time bigint,
    OUT last_seq bigint
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    IF part = 'other' THEN
        total := (SELECT count(*) FROM @.rescued WHERE queue = queue_name)
            + (SELECT count(*) FROM @.queue_reservations(queue_name));
        RETURN;
    END IF;

    -- Only one branch of the UNION returns rows.
    WITH page(lane, rank, due_at, seq) AS (
        (
            SELECT ''::bytea AS lane, rank, available_at, seq
            FROM @.ready
            WHERE part = 'ready'
                AND queue = queue_name
                AND (rank, available_at, seq) > (after_rank, after_time, after_seq)
            ORDER BY rank, available_at, seq
            LIMIT max_jobs
        ) UNION ALL (
            SELECT ''::bytea AS lane, 0::smallint AS rank, due, seq
            FROM @.delayed
            WHERE part = 'delayed'
                AND queue = queue_name
                AND (due, seq) > (after_time, after_seq)
            ORDER BY due, seq
            LIMIT max_jobs
        ) UNION ALL (
            SELECT group_name AS lane, place AS rank, available_at, seq
            FROM @.blocked
            WHERE part = 'blocked'
                AND queue = queue_name
                AND (group_name, place, available_at, seq)
                    > (after_lane, after_rank, after_time, after_seq)
            ORDER BY group_name, place, available_at, seq
            LIMIT max_jobs
        )
    )
    -- Take the last row. The window function counts all rows, because it runs before the LIMIT.
    SELECT count(*) OVER (), lane, rank, due_at, seq
    INTO total, last_lane, last_rank, last_time, last_seq
    FROM page
    ORDER BY lane DESC, rank DESC, due_at DESC, seq DESC
    LIMIT 1;
END $$;

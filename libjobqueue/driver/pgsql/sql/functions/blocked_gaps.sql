-- SPDX-License-Identifier: MIT
--
-- Jobs leave `blocked` from the front of their lane, and their rows stay in the index until vacuum
-- can remove them. A scan that was slow therefore records a gap in `blocked_gap`. For example:
--
-- 1. find_blocked_gaps() records that place 19 of a group has no job before (10:05, seq 700).
-- 2. scan_blocked() now seeks directly to that job.
-- 3. A transaction blocks a job that has been available since 10:02, which is inside the gap. It
--    must not lock shared rows, so it cannot change the gap. However, it writes an arrival with the
--    time 10:02.
-- 4. Before jobs are next taken, shrink_blocked_gaps() moves the end of the gap back to 10:02.
--
-- A group has at most one gap, and deleting it is always safe. Gaps are changed only under the
-- queue's lock.

-- Looks up the first blocked job of each group. If that was slow, records that the group's later
-- scans can start at that job.
CREATE OR REPLACE FUNCTION @.find_blocked_gaps(queue_name text, group_names bytea[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    retention_ms CONSTANT int := 600000;
    now_ms bigint := @.now_ms();
    started timestamptz := clock_timestamp();
BEGIN
    -- This scan only measures the time.
    PERFORM count(first_job.seq)
    FROM unnest(group_names) AS job_group,
        @.scan_blocked(queue_name, job_group, max_rows => 1) AS first_job;
    IF @.were_scans_slow(started, cardinality(group_names)) THEN
        DELETE FROM @.blocked_gap AS gap
        WHERE gap.queue = queue_name
            AND gap.expires_at <= now_ms;
        INSERT INTO @.blocked_gap (queue, group_name, place, available_at, seq, expires_at)
        SELECT
            queue_name AS queue,
            job_group AS group_name,
            first_job.place,
            first_job.available_at,
            first_job.seq,
            now_ms + retention_ms AS expires_at
        FROM unnest(group_names) AS job_group,
            @.scan_blocked(queue_name, job_group, max_rows => 1) AS first_job
        ON CONFLICT (queue, group_name) DO UPDATE
        SET
            place = excluded.place,
            available_at = excluded.available_at,
            seq = excluded.seq,
            expires_at = excluded.expires_at;
    END IF;
END $$;

-- Returns the first max_rows (NULL for all) rows of `blocked` of a group, in order.
--
-- A read-only caller cannot shrink the gap first. It passes the time of the group's earliest
-- arrival as arrived_at, and the gap is treated as ending before that time. The planner inlines
-- this function.
CREATE OR REPLACE FUNCTION @.scan_blocked(
    queue_name text, job_group bytea, max_rows bigint, arrived_at bigint DEFAULT NULL
) RETURNS TABLE (row_id tid, place smallint, available_at bigint, seq bigint)
LANGUAGE sql STABLE AS $$
    SELECT outside_gap.*
    FROM (SELECT) AS one_row
    -- Joining to one_row gives a row of NULLs if the group has no gap.
    LEFT JOIN LATERAL (
        SELECT gap.place, least(gap.available_at, arrived_at - 1) AS available_at, gap.seq
        FROM @.blocked_gap AS gap
        WHERE gap.queue = queue_name
            AND gap.group_name = job_group
        LIMIT 1
    ) AS gap ON true
    CROSS JOIN LATERAL (
        -- The rows before the gap, or all rows if there is none.
        (
            SELECT blocked.ctid, blocked.place, blocked.available_at, blocked.seq
            FROM @.blocked AS blocked
            WHERE blocked.queue = queue_name
                AND blocked.group_name = job_group
                AND blocked.place < coalesce(gap.place, {RANKS})
            ORDER BY blocked.place, blocked.available_at, blocked.seq
        )
        UNION ALL
        -- The rows after the gap.
        (
            SELECT blocked.ctid, blocked.place, blocked.available_at, blocked.seq
            FROM @.blocked AS blocked
            WHERE blocked.queue = queue_name
                AND blocked.group_name = job_group
                AND (blocked.place, blocked.available_at, blocked.seq)
                    >= (gap.place, gap.available_at, gap.seq)
            ORDER BY blocked.place, blocked.available_at, blocked.seq
        )
        OFFSET 0
    ) AS outside_gap
    LIMIT max_rows
$$;

-- Returns the earliest available_at of each group's arrivals. is_incomplete means that there were
-- too many arrivals to read. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.earliest_arrivals(
    queue_name text, floor_txid bigint, pending_txids bigint[], max_arrivals int DEFAULT 2000
) RETURNS TABLE (group_name bytea, available_at bigint, is_incomplete boolean)
LANGUAGE sql STABLE AS $$
    SELECT
        arrival.group_name,
        min(arrival.first_available_at) AS available_at,
        -- The sum is the number of arrivals that were read, over all groups.
        sum(count(*)) OVER () >= max_arrivals AS is_incomplete
    FROM @.scan_journal(
        queue_name, arrivals => true, floor_txid => floor_txid, pending_txids => pending_txids,
        max_rows => max_arrivals
    ) AS arrival
    GROUP BY arrival.group_name
$$;

-- Shrinks each gap to end before the jobs that the arrivals report. kv_commit() calls this before
-- it deletes arrivals or takes jobs from `blocked`. If there are too many arrivals to read, all
-- gaps of the queue are deleted.
CREATE OR REPLACE FUNCTION @.shrink_blocked_gaps(state @.coordinator) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    arrival record;
BEGIN
    IF NOT EXISTS (SELECT FROM @.blocked_gap AS gap WHERE gap.queue = state.queue) THEN
        RETURN;
    END IF;

    -- Visit the groups that have an arrival at or before the end of their gap.
    FOR arrival IN
        SELECT earliest.*
        FROM @.earliest_arrivals(state.queue, state.floor_txid, state.pending_txids) AS earliest
        WHERE earliest.is_incomplete
            OR earliest.available_at <= (
                SELECT gap.available_at
                FROM @.blocked_gap AS gap
                WHERE gap.queue = state.queue
                    AND gap.group_name = earliest.group_name
            )
    LOOP
        IF arrival.is_incomplete THEN
            DELETE FROM @.blocked_gap AS gap WHERE gap.queue = state.queue;
            RETURN;
        END IF;
        UPDATE @.blocked_gap AS gap
        SET
            available_at = arrival.available_at,
            seq = 0
        WHERE gap.queue = state.queue
            AND gap.group_name = arrival.group_name;
    END LOOP;
END $$;

-- SPDX-License-Identifier: MIT
--
-- Scans the table `blocked`, in which jobs wait for a concurrency or rate limit, without stepping
-- over deleted rows.
--
-- The table is sorted by group (such as a customer), place, available_at and seq. `place` encodes
-- the priority, and is always less than RANKS. Jobs leave from the front of their group, and their
-- rows stay in the index until vacuum can remove them. A scan that was slow therefore records a
-- "gap", a range without live rows, in the table `blocked_gap`. For example:
--
-- 1. find_blocked_gaps() records that place 19 of a group has no job before (10:05, seq 700).
-- 2. scan_blocked() now seeks directly to that job.
-- 3. A transaction blocks a job that has been available since 10:02, which is inside the gap. It
--    must not lock shared rows, so it cannot change the gap. However, it writes an "arrival": a row
--    of the table `journal` with the group and the time 10:02.
-- 4. Before jobs are next taken, shrink_blocked_gaps() moves the end of the gap back to 10:02.
--
-- A group has at most one gap, and deleting it is always safe. Gaps are changed only under the
-- queue's lock (coordinator.sql).
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns the first max_rows (NULL for all) rows of `blocked` of a group, in order. The two halves
-- of the UNION read the rows before and after the gap. Without a gap, the first half reads all
-- rows.
--
-- A read-only caller cannot shrink the gap first. It passes the time of the group's earliest
-- arrival as arrived_at, and the gap is treated as ending before that time. The planner inlines
-- this function.
CREATE OR REPLACE FUNCTION @.scan_blocked(
    queue_name text, job_group bytea, max_rows bigint, arrived_at bigint DEFAULT NULL
) RETURNS TABLE (row_id tid, place smallint, available_at bigint, seq bigint)
LANGUAGE sql STABLE AS $$
    SELECT e.* FROM (SELECT) one_row
    LEFT JOIN LATERAL (
        SELECT x.place, least(x.available_at, arrived_at - 1) AS available_at, x.seq
        FROM @.blocked_gap x WHERE x.queue = queue_name AND x.group_name = job_group
        LIMIT 1) gap ON true,
    LATERAL (
        (SELECT x.ctid, x.place, x.available_at, x.seq FROM @.blocked x
            WHERE x.queue = queue_name AND x.group_name = job_group
                AND x.place < coalesce(gap.place, {RANKS})
            ORDER BY x.place, x.available_at, x.seq)
        UNION ALL
        (SELECT x.ctid, x.place, x.available_at, x.seq FROM @.blocked x
            WHERE x.queue = queue_name AND x.group_name = job_group
                AND (x.place, x.available_at, x.seq) >= (gap.place, gap.available_at, gap.seq)
            ORDER BY x.place, x.available_at, x.seq)
        OFFSET 0) e
    LIMIT max_rows
$$;

-- Looks up the first blocked job of each group. If that was slow, records that the group's later
-- scans can start at that job.
CREATE OR REPLACE FUNCTION @.find_blocked_gaps(queue_name text, group_names bytea[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    retention_ms CONSTANT int := 600000;
    now_ms bigint := @.now_ms();
    started timestamptz := clock_timestamp();
BEGIN
    PERFORM count(e.seq) FROM unnest(group_names) g, @.scan_blocked(queue_name, g, 1) e;
    IF @.were_scans_slow(started, cardinality(group_names)) THEN
        DELETE FROM @.blocked_gap x WHERE x.queue = queue_name AND x.expires_at <= now_ms;
        INSERT INTO @.blocked_gap (queue, group_name, place, available_at, seq, expires_at)
        SELECT queue_name, g, e.place, e.available_at, e.seq, now_ms + retention_ms
        FROM unnest(group_names) g, @.scan_blocked(queue_name, g, 1) e
        ON CONFLICT (queue, group_name) DO UPDATE SET
            place = excluded.place, available_at = excluded.available_at, seq = excluded.seq,
            expires_at = excluded.expires_at;
    END IF;
END $$;

-- Returns the earliest available_at of each group's arrivals. is_incomplete means that there were
-- too many arrivals to read. The planner inlines this function. The txid parameters say where the
-- journal's unprocessed rows start, and `true` makes scan_journal() return only arrivals.
CREATE OR REPLACE FUNCTION @.earliest_arrivals(
    queue_name text, floor_txid bigint, pending_txids bigint[], max_arrivals int DEFAULT 2000
) RETURNS TABLE (group_name bytea, available_at bigint, is_incomplete boolean)
LANGUAGE sql STABLE AS $$
    SELECT e.group_name, min(e.first_available_at), sum(count(*)) OVER () >= max_arrivals
    FROM @.scan_journal(queue_name, true, floor_txid, pending_txids, max_arrivals) e
    GROUP BY e.group_name
$$;

-- Shrinks each gap to end before the jobs that the arrivals report. kv_commit() calls this before
-- it deletes arrivals or takes jobs from `blocked`. If there are too many arrivals to read, all
-- gaps of the queue are deleted.
CREATE OR REPLACE FUNCTION @.shrink_blocked_gaps(state @.coordinator) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    arrival record;
BEGIN
    IF NOT EXISTS (SELECT FROM @.blocked_gap x WHERE x.queue = state.queue) THEN
        RETURN;
    END IF;
    FOR arrival IN
        SELECT a.* FROM @.earliest_arrivals(state.queue, state.floor_txid, state.pending_txids) a
        WHERE a.is_incomplete OR a.available_at <= (
            SELECT x.available_at FROM @.blocked_gap x
            WHERE x.queue = state.queue AND x.group_name = a.group_name)
    LOOP
        IF arrival.is_incomplete THEN
            DELETE FROM @.blocked_gap x WHERE x.queue = state.queue;
            RETURN;
        END IF;
        UPDATE @.blocked_gap x SET available_at = arrival.available_at, seq = 0
        WHERE x.queue = state.queue AND x.group_name = arrival.group_name;
    END LOOP;
END $$;

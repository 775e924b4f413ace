-- SPDX-License-Identifier: MIT
--
-- Lets scans of the tables `kv` and `blocked` skip deleted rows.
--
-- The coordinator is the code that applies concurrency and rate limits, fires schedules and
-- advances flows (chains, batches and graphs of jobs). It keeps its state in `kv`, and takes the
-- jobs that wait for a limit from `blocked`. In both tables it deletes rows at the start of a
-- range. While an old snapshot is open, vacuum cannot remove them, and every scan has to step over
-- them.
--
-- A scan that was slow therefore records a gap: a part of the index that has no live rows. For
-- example, if a group's first 100,000 rows are deleted, its gap ends at row 100,001, and the next
-- scan seeks directly to that row. A new row inside a gap must shrink it. Deleting a gap is always
-- safe.
--
-- Gaps are changed only under the queue's lock (lock_coordinator() in kv.sql). `state` is the
-- queue's row of the table `coordinator`, which the caller saves.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns whether scans took much longer than finding the first live row should. The allowance is
-- 250 microseconds for the statement and 30 for each scan.
CREATE OR REPLACE FUNCTION @.were_scans_slow(started timestamptz, scan_count int) RETURNS boolean
LANGUAGE sql VOLATILE AS $$
    SELECT @.microseconds_since(started) > 250 + 30 * scan_count
$$;

-- ---- keys ---------------------------------------------------------------------------------------

-- The state lists the gaps of `kv`: there is no key from gap_starts[i] (inclusive) to gap_ends[i]
-- (exclusive).
--
-- A producer adds keys without the queue's lock, for example to create a batch. A gap that was
-- recorded over its uncommitted key would hide that key. An advisory lock prevents this: producers
-- share it (has_key_in_gap()), and find_key_gaps() needs it exclusively.

-- Returns the end of the gap that starts at this key, or the key itself if there is no such gap.
CREATE OR REPLACE FUNCTION @.skip_key_gap(state @.coordinator, first_key bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(first_key, state.gap_ends[array_position(state.gap_starts, first_key)])
$$;

-- Returns the state with a gap at the start of each range whose first key was slow to find.
CREATE OR REPLACE FUNCTION @.find_key_gaps(
    INOUT state @.coordinator, range_starts bytea[], range_ends bytea[]
) LANGUAGE plpgsql AS $$
DECLARE
    max_gaps CONSTANT int := 8;
    started timestamptz;
    gap_end bytea;
    gap int;
BEGIN
    FOR i IN 1 .. cardinality(range_starts) LOOP
        started := clock_timestamp();
        -- This search only measures the time.
        PERFORM @.first_key(state, range_starts[i], range_ends[i]);
        -- A producer may commit a key just after that search, so the search is repeated under the
        -- advisory lock. Only under READ COMMITTED would the second search see that key.
        CONTINUE WHEN NOT @.were_scans_slow(started, 1)
            OR current_setting('transaction_isolation') <> 'read committed';
        CONTINUE WHEN NOT pg_try_advisory_xact_lock(hashtextextended('@.kv ' || state.queue, 0));
        gap_end := coalesce(@.first_key(state, range_starts[i], range_ends[i]), range_ends[i]);

        -- Replace the range's gap or append one. If the list is full, replace the last gap.
        gap := coalesce(array_position(state.gap_starts, range_starts[i]),
            least(coalesce(cardinality(state.gap_starts), 0) + 1, max_gaps));
        state.gap_starts := state.gap_starts[:gap - 1] || range_starts[i]
            || state.gap_starts[gap + 1:];
        state.gap_ends := state.gap_ends[:gap - 1] || gap_end || state.gap_ends[gap + 1:];
    END LOOP;
END $$;

-- Returns the first key of a range, or NULL if it has none.
CREATE OR REPLACE FUNCTION @.first_key(state @.coordinator, range_start bytea, range_end bytea)
RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
    range_start := @.skip_key_gap(state, range_start);
    RETURN (SELECT k.key FROM @.kv k
        WHERE k.queue = state.queue AND k.key >= range_start AND k.key < range_end
        ORDER BY k.key LIMIT 1);
END $$;

-- Returns the new state.gap_ends for a write of these keys: each gap now ends at the first key that
-- is written inside it. A NULL value deletes its key, which affects no gap.
CREATE OR REPLACE FUNCTION @.shrink_key_gaps(state @.coordinator, keys bytea[], new_values bytea[])
RETURNS bytea[] LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT least(g.gap_end, (
            SELECT u.key FROM unnest(keys, new_values) u(key, value)
            WHERE u.value IS NOT NULL AND u.key >= g.gap_start ORDER BY u.key LIMIT 1))
        FROM unnest(state.gap_starts, state.gap_ends) g(gap_start, gap_end));
END $$;

-- Returns whether one of the keys may lie in a gap, so that their writer must take the queue's lock
-- and shrink it. Above READ COMMITTED the latest gaps may be invisible, so the answer is always
-- true. Also takes a shared lock that prevents new gaps until the transaction ends.
CREATE OR REPLACE FUNCTION @.has_key_in_gap(queue_name text, keys bytea[]) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(hashtextextended('@.kv ' || queue_name, 0));
    RETURN current_setting('transaction_isolation') <> 'read committed' OR EXISTS (
        SELECT FROM @.get_coordinator(queue_name) c,
            unnest(c.gap_starts, c.gap_ends) g(gap_start, gap_end), unnest(keys) k
        WHERE k >= g.gap_start AND k < g.gap_end);
END $$;

-- ---- blocked jobs -------------------------------------------------------------------------------

-- `blocked` is sorted by group (such as a customer), place, available_at and seq. `place` encodes
-- the priority, and is always less than RANKS. A group has at most one gap, a row of `blocked_gap`.
-- The row (place 19, 10:05, seq 700) says that place 19 has no job before (10:05, seq 700).
--
-- Suppose that a transaction then blocks a job of that place which has been available since 10:02.
-- It cannot shrink the gap, because it must not lock shared rows. It writes an "arrival" instead: a
-- row of the table `journal` with the group and the time 10:02. Before the coordinator next takes
-- jobs, shrink_blocked_gaps() moves the end of the gap back to 10:02.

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

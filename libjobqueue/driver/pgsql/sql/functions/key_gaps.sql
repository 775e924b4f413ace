-- SPDX-License-Identifier: MIT
--
-- The coordinator often deletes the first keys of a range. While an old snapshot is open, vacuum
-- cannot remove their rows, and every scan has to step over them. A scan that was slow therefore
-- records a gap:
--
-- 1. The keys t0001 to t9000 are deleted. A scan from "t" is slow, and records the gap [t, t9001).
-- 2. The next scan from "t" seeks directly to t9001.
-- 3. The key t5000 is written again, so the gap shrinks to [t, t5000).
--
-- The gaps are the arrays gap_starts and gap_ends in `state`, the queue's row of the table
-- `coordinator`. To change them, the caller takes the queue's lock and saves that row.
--
-- A producer adds keys without the queue's lock, for example to create a batch. A gap that was
-- recorded over its uncommitted key would hide that key. An advisory lock prevents this: producers
-- share it (has_key_in_gap()), and find_key_gaps() needs it exclusively.

-- Returns the state with a gap at the start of each range whose first key was slow to find.
CREATE OR REPLACE FUNCTION @.find_key_gaps(
    INOUT state @.coordinator, range_starts bytea[], range_ends bytea[]
) LANGUAGE plpgsql AS $$
DECLARE
    max_gaps CONSTANT int := 8;
    started timestamptz;
    gap_end bytea;
    slot int;
BEGIN
    FOR i IN 1 .. cardinality(range_starts) LOOP
        started := clock_timestamp();
        -- This search only measures the time.
        PERFORM @.first_key(state, range_starts[i], range_ends[i]);
        CONTINUE WHEN NOT @.were_scans_slow(started, scan_count => 1);

        -- A producer may commit a key just after that search, so the search is repeated under the
        -- advisory lock. Only under READ COMMITTED would the second search see that key.
        CONTINUE WHEN current_setting('transaction_isolation') <> 'read committed';
        CONTINUE WHEN NOT pg_try_advisory_xact_lock(hashtextextended('@.kv ' || state.queue, 0));
        gap_end := coalesce(@.first_key(state, range_starts[i], range_ends[i]), range_ends[i]);

        -- Replace the range's gap or append one. If the list is full, replace the last gap.
        slot := array_position(state.gap_starts, range_starts[i]);
        IF slot IS NULL THEN
            slot := least(coalesce(cardinality(state.gap_starts), 0) + 1, max_gaps);
        END IF;
        state.gap_starts := state.gap_starts[:slot - 1] || range_starts[i]
            || state.gap_starts[slot + 1:];
        state.gap_ends := state.gap_ends[:slot - 1] || gap_end || state.gap_ends[slot + 1:];
    END LOOP;
END $$;

-- Returns the first key of a range, or NULL if it has none.
CREATE OR REPLACE FUNCTION @.first_key(state @.coordinator, range_start bytea, range_end bytea)
RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
    range_start := @.skip_key_gap(state, range_start);
    RETURN (
        SELECT kv.key
        FROM @.kv AS kv
        WHERE kv.queue = state.queue
            AND kv.key >= range_start
            AND kv.key < range_end
        ORDER BY kv.key
        LIMIT 1
    );
END $$;

-- Returns the end of the gap that starts at this key, or the key itself if there is no such gap.
CREATE OR REPLACE FUNCTION @.skip_key_gap(state @.coordinator, first_key bytea) RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(first_key, state.gap_ends[array_position(state.gap_starts, first_key)])
$$;

-- Returns the new state.gap_ends for a write of these keys: each gap now ends at the first key that
-- is written inside it. A NULL value deletes its key, which affects no gap.
CREATE OR REPLACE FUNCTION @.shrink_key_gaps(state @.coordinator, keys bytea[], new_values bytea[])
RETURNS bytea[] LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT least(
            gap.gap_end,
            (
                SELECT written.key
                FROM unnest(keys, new_values) AS written(key, value)
                WHERE written.value IS NOT NULL
                    AND written.key >= gap.gap_start
                ORDER BY written.key
                LIMIT 1
            )
        )
        FROM unnest(state.gap_starts, state.gap_ends) AS gap(gap_start, gap_end)
    );
END $$;

-- Returns whether one of the keys may lie in a gap, so that their writer must take the queue's lock
-- and shrink it. Above READ COMMITTED the latest gaps may be invisible, so the answer is always
-- true. Also takes a shared lock that prevents new gaps until the transaction ends.
CREATE OR REPLACE FUNCTION @.has_key_in_gap(queue_name text, keys bytea[]) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(hashtextextended('@.kv ' || queue_name, 0));
    RETURN current_setting('transaction_isolation') <> 'read committed'
        OR EXISTS (
            SELECT
            FROM @.get_coordinator(queue_name) AS state,
                unnest(state.gap_starts, state.gap_ends) AS gap(gap_start, gap_end),
                unnest(keys) AS new_key
            WHERE new_key >= gap.gap_start
                AND new_key < gap.gap_end
        );
END $$;

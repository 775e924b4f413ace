-- SPDX-License-Identifier: MIT
--
-- Stores the activity log, in which workers record metrics and recent jobs for the dashboard.
-- activity.c calls these functions. The log is only informative, so its commits do not wait for the
-- disk.
--
-- An entry is identified by its kind, queue, time and label (such as a job name). It has four
-- counters (sums), a maximum (peak) and opaque data. Its weight is what it counts towards the size
-- limit of the log: usually 1, and more for an entry that holds many jobs. The amount to read or
-- keep is given as a total weight.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Inserts entries, or merges them into existing ones. `numbers` has eight values per entry: the
-- kind, time, weight, four sums and the peak. The caller has sorted the entries, which prevents
-- deadlocks between workers.
CREATE OR REPLACE FUNCTION @.add_activity(
    queues text[], labels bytea[], all_data bytea[], numbers bigint[]
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    INSERT INTO @.activity AS a (kind, at, weight, sum1, sum2, sum3, sum4, peak, queue, label, data)
    SELECT numbers[base + 1] AS kind, numbers[base + 2] AS at, numbers[base + 3] AS weight,
        numbers[base + 4] AS sum1, numbers[base + 5] AS sum2, numbers[base + 6] AS sum3,
        numbers[base + 7] AS sum4, numbers[base + 8] AS peak, entry.queue, entry.label, entry.data
    FROM (
        SELECT u.*, (u.i - 1) * 8 AS base
        FROM unnest(queues, labels, all_data) WITH ORDINALITY u(queue, label, data, i)) entry
    ON CONFLICT (kind, queue, at, label) DO UPDATE SET sum1 = a.sum1 + excluded.sum1,
        sum2 = a.sum2 + excluded.sum2, sum3 = a.sum3 + excluded.sum3,
        sum4 = a.sum4 + excluded.sum4, peak = greatest(a.peak, excluded.peak),
        data = excluded.data;
END $$;

-- Returns the newest entries until their weights add up to max_weight. A NULL queue selects all
-- queues.
CREATE OR REPLACE FUNCTION @.get_activity(
    of_kind bigint, queue_name text, since bigint, max_weight bigint, before_ms bigint
) RETURNS SETOF @.activity LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    entry @.activity;
    newest refcursor;
BEGIN
    IF queue_name IS NULL THEN
        OPEN newest FOR SELECT * FROM @.activity a
            WHERE a.kind = of_kind AND a.at >= since AND a.at < before_ms
            ORDER BY a.at DESC;
    ELSE
        OPEN newest FOR SELECT * FROM @.activity a
            WHERE a.kind = of_kind AND a.queue = queue_name AND a.at >= since AND a.at < before_ms
            ORDER BY a.at DESC, a.label DESC;
    END IF;
    WHILE max_weight > 0 LOOP
        FETCH newest INTO entry;
        EXIT WHEN NOT FOUND;
        RETURN NEXT entry;
        max_weight := max_weight - greatest(entry.weight, 1);
    END LOOP;
    CLOSE newest;
END $$;

-- Deletes up to max_expired entries of any queue that are older than `since`, and then all entries
-- of queue_name except the newest, whose weights add up to max_weight.
CREATE OR REPLACE FUNCTION @.trim_activity(
    of_kind bigint, queue_name text, since bigint, max_weight bigint, max_expired bigint
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    DELETE FROM @.activity a WHERE a.ctid = ANY (ARRAY(
        SELECT x.ctid FROM @.activity x WHERE x.kind = of_kind AND x.at < since
        ORDER BY x.at LIMIT max_expired FOR UPDATE SKIP LOCKED));

    -- The rows are locked by a query of their own, because FOR UPDATE allows no window function.
    DELETE FROM @.activity a WHERE a.ctid = ANY (ARRAY(
        SELECT x.ctid FROM @.activity x WHERE x.ctid = ANY (ARRAY(
            SELECT w.id FROM (
                SELECT e.ctid AS id,
                    sum(e.weight) OVER (ORDER BY e.at DESC, e.label DESC) - e.weight
                        AS newer_weight
                FROM @.activity e WHERE e.kind = of_kind AND e.queue = queue_name) w
            WHERE w.newer_weight >= max_weight))
        FOR UPDATE SKIP LOCKED));
END $$;

-- Deletes the oldest entries up to either limit, and returns them without their data.
CREATE OR REPLACE FUNCTION @.pop_activity(
    of_kind bigint, queue_name text, max_weight bigint, max_entries bigint
) RETURNS SETOF @.activity LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    entry @.activity;
BEGIN
    SET LOCAL synchronous_commit = off;
    FOR i IN 1..max_entries LOOP
        DELETE FROM @.activity a WHERE a.ctid = (
            SELECT x.ctid FROM @.activity x WHERE x.kind = of_kind AND x.queue = queue_name
            ORDER BY x.at, x.label LIMIT 1 FOR UPDATE SKIP LOCKED)
        RETURNING a.kind, a.at, a.weight, a.sum1, a.sum2, a.sum3, a.sum4, a.peak, a.queue, a.label,
            ''::bytea INTO entry;
        EXIT WHEN NOT FOUND;
        RETURN NEXT entry;
        max_weight := max_weight - greatest(entry.weight, 1);
        EXIT WHEN max_weight <= 0;
    END LOOP;
END $$;

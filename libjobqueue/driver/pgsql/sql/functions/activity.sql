-- SPDX-License-Identifier: MIT
--
-- The activity log (jobq_activity in driver/interface.h).
--
-- {ENTRY_POINT} sets the search path and planner options of a function that clients call.

-- `numbers` has eight values per entry: the kind, time, weight, four sums and the peak. The entries
-- are sorted, which prevents deadlocks between workers.
CREATE OR REPLACE FUNCTION @.add_activity(
    queues text[], labels bytea[], all_data bytea[], numbers bigint[]
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    INSERT INTO @.activity AS a (kind, at, weight, sum1, sum2, sum3, sum4, peak, queue, label, data)
    SELECT numbers[8 * u.i - 7], numbers[8 * u.i - 6], numbers[8 * u.i - 5], numbers[8 * u.i - 4],
        numbers[8 * u.i - 3], numbers[8 * u.i - 2], numbers[8 * u.i - 1], numbers[8 * u.i],
        u.queue, u.label, u.data
    FROM unnest(queues, labels, all_data) WITH ORDINALITY u(queue, label, data, i)
    ON CONFLICT (kind, queue, at, label) DO UPDATE SET sum1 = a.sum1 + excluded.sum1,
        sum2 = a.sum2 + excluded.sum2, sum3 = a.sum3 + excluded.sum3,
        sum4 = a.sum4 + excluded.sum4, peak = greatest(a.peak, excluded.peak),
        data = excluded.data;
END $$;

-- A NULL queue selects all queues.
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

CREATE OR REPLACE FUNCTION @.trim_activity(
    of_kind bigint, queue_name text, since bigint, max_weight bigint, max_expired bigint
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    DELETE FROM @.activity a WHERE a.ctid = ANY (ARRAY(
        SELECT x.ctid FROM @.activity x WHERE x.kind = of_kind AND x.at < since
        ORDER BY x.at LIMIT max_expired FOR UPDATE SKIP LOCKED));
    DELETE FROM @.activity a WHERE a.ctid = ANY (ARRAY(
        SELECT x.ctid FROM @.activity x WHERE x.ctid = ANY (ARRAY(
            SELECT w.id FROM (
                SELECT e.ctid AS id,
                    sum(e.weight) OVER (ORDER BY e.at DESC, e.label DESC) - e.weight AS newer
                FROM @.activity e WHERE e.kind = of_kind AND e.queue = queue_name) w
            WHERE w.newer >= max_weight))
        FOR UPDATE SKIP LOCKED));
END $$;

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

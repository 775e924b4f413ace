-- SPDX-License-Identifier: MIT
--
-- The activity log. It is only informative, so its commits do not wait for the disk.

-- Inserts entries, or merges them into existing ones. `numbers` has eight values per entry: the
-- kind, time, weight, four sums and the peak. The caller has sorted the entries, which prevents
-- deadlocks between workers.
CREATE OR REPLACE FUNCTION @.add_activity(
    queues text[], labels bytea[], all_data bytea[], numbers bigint[]
) RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    INSERT INTO @.activity AS stored (
        kind, at, weight, sum1, sum2, sum3, sum4, peak, queue, label, data
    )
    SELECT
        numbers[base + 1] AS kind,
        numbers[base + 2] AS at,
        numbers[base + 3] AS weight,
        numbers[base + 4] AS sum1,
        numbers[base + 5] AS sum2,
        numbers[base + 6] AS sum3,
        numbers[base + 7] AS sum4,
        numbers[base + 8] AS peak,
        entry.queue,
        entry.label,
        entry.data
    FROM (
        SELECT given.*, (given.i - 1) * 8 AS base
        FROM unnest(queues, labels, all_data) WITH ORDINALITY AS given(queue, label, data, i)
    ) AS entry
    ON CONFLICT (kind, queue, at, label) DO UPDATE
    SET
        sum1 = stored.sum1 + excluded.sum1,
        sum2 = stored.sum2 + excluded.sum2,
        sum3 = stored.sum3 + excluded.sum3,
        sum4 = stored.sum4 + excluded.sum4,
        peak = greatest(stored.peak, excluded.peak),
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
        OPEN newest FOR
            SELECT *
            FROM @.activity AS activity
            WHERE activity.kind = of_kind
                AND activity.at >= since
                AND activity.at < before_ms
            ORDER BY activity.at DESC;
    ELSE
        OPEN newest FOR
            SELECT *
            FROM @.activity AS activity
            WHERE activity.kind = of_kind
                AND activity.queue = queue_name
                AND activity.at >= since
                AND activity.at < before_ms
            ORDER BY activity.at DESC, activity.label DESC;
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
    DELETE FROM @.activity AS activity
    WHERE activity.ctid = ANY (ARRAY(
        SELECT candidate.ctid
        FROM @.activity AS candidate
        WHERE candidate.kind = of_kind
            AND candidate.at < since
        ORDER BY candidate.at
        LIMIT max_expired
        FOR UPDATE SKIP LOCKED
    ));

    -- For example, entries with the weights 3, 4 and 1 (newest first) have a newer_weight of 0, 3
    -- and 7. A max_weight of 5 keeps the first two.
    -- The rows are locked by a query of their own, because FOR UPDATE allows no window function.
    DELETE FROM @.activity AS activity
    WHERE activity.ctid = ANY (ARRAY(
        SELECT candidate.ctid
        FROM @.activity AS candidate
        WHERE candidate.ctid = ANY (ARRAY(
            SELECT weighed.row_id
            FROM (
                SELECT
                    entry.ctid AS row_id,
                    sum(entry.weight)
                        OVER (ORDER BY entry.at DESC, entry.label DESC) - entry.weight
                            AS newer_weight
                FROM @.activity AS entry
                WHERE entry.kind = of_kind
                    AND entry.queue = queue_name
            ) AS weighed
            WHERE weighed.newer_weight >= max_weight
        ))
        FOR UPDATE SKIP LOCKED
    ));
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
        DELETE FROM @.activity AS activity
        WHERE activity.ctid = (
            SELECT candidate.ctid
            FROM @.activity AS candidate
            WHERE candidate.kind = of_kind
                AND candidate.queue = queue_name
            ORDER BY candidate.at, candidate.label
            LIMIT 1
            FOR UPDATE SKIP LOCKED
        )
        RETURNING
            activity.kind,
            activity.at,
            activity.weight,
            activity.sum1,
            activity.sum2,
            activity.sum3,
            activity.sum4,
            activity.peak,
            activity.queue,
            activity.label,
            ''::bytea AS data
        INTO entry;
        EXIT WHEN NOT FOUND;
        RETURN NEXT entry;
        max_weight := max_weight - greatest(entry.weight, 1);
        EXIT WHEN max_weight <= 0;
    END LOOP;
END $$;

-- SPDX-License-Identifier: MIT
--
-- Per-minute metrics.
--
-- {ENTRY_POINT} sets the search path and planner options of a function that clients call.

-- `all_counters` is the concatenation of one metric.counters array per minute and queue.
CREATE OR REPLACE FUNCTION @.add_metrics(minutes bigint[], queues text[], all_counters bigint[])
RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    width int := cardinality(all_counters) / cardinality(minutes);
    expired_minute bigint := @.now_ms() / 60000 - {METRIC_MINUTES};
    item record;
BEGIN
    SET LOCAL synchronous_commit = off;
    -- Sorting prevents deadlocks between workers.
    FOR item IN
        SELECT u.minute, u.queue, all_counters[(u.i - 1) * width + 1 : u.i * width] AS counters
        FROM unnest(minutes, queues) WITH ORDINALITY u(minute, queue, i)
        WHERE u.minute > expired_minute ORDER BY u.minute, u.queue
    LOOP
        INSERT INTO @.metric AS m (minute, queue, counters)
        VALUES (item.minute, item.queue, item.counters)
        ON CONFLICT (queue, minute) DO UPDATE SET counters = ARRAY(
            SELECT c.stored + c.added
            FROM unnest(m.counters, excluded.counters) WITH ORDINALITY c(stored, added, i)
            ORDER BY c.i);
    END LOOP;
    DELETE FROM @.metric m WHERE m.ctid = ANY (ARRAY(
        SELECT x.ctid FROM @.metric x WHERE x.minute <= expired_minute
        ORDER BY x.minute LIMIT 1000 + cardinality(minutes) FOR UPDATE SKIP LOCKED));
END $$;

CREATE OR REPLACE FUNCTION @.get_metrics(queue_name text, from_minute bigint)
RETURNS TABLE (minute bigint, counters bigint[]) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY SELECT m.minute, m.counters FROM @.metric m
    -- The two conditions on the queue together mean `queue = queue_name`. Written this way, they
    -- match only an index that starts with the queue.
    WHERE (m.queue, m.minute) >= (queue_name, from_minute) AND m.queue <= queue_name;
END $$;

-- SPDX-License-Identifier: MIT

-- Returns the value of item i. An array of one element holds a value that all items share.
CREATE OR REPLACE FUNCTION @.item_value(items anyarray, i int) RETURNS anyelement
LANGUAGE sql IMMUTABLE AS $$
    SELECT items[CASE WHEN cardinality(items) = 1 THEN 1 ELSE i END]
$$;

-- Returns when an item is due: at its time, or else after its delay, but never in the past. A time
-- of 0 or NULL means that it has none. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.item_due_at(time_ms bigint, delay_ms bigint, now_ms bigint)
RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(now_ms, coalesce(nullif(time_ms, 0), now_ms + delay_ms))
$$;

-- Returns a row for each item whose result is not PUSH_STORED. The arrays up to dedups_ms hold the
-- arguments of push_one() for each item. limited_queues are those queues that have a capacity.
--
-- check_keys_first avoids a lock wait. Suppose that an application has completed a unique job in a
-- transaction that is still open. An INSERT with the same key would wait for that transaction, so
-- this option looks the key up first and reports a conflict at once. It is for the pushes of
-- schedules and flows (kv_commit), where a wait would hold up all schedules and limits of a queue.
CREATE OR REPLACE FUNCTION @.push_each(
    ids text[], queues text[], names text[], versions int[], ranks smallint[], delays bigint[],
    times bigint[], keys bytea[], headers bytea[], bodies bytea[], max_waits bigint[],
    group_names bytea[], flags smallint[], dedups_ms bigint[],
    check_keys_first boolean, limited_queues text[], has_groups boolean, now_ms bigint
) RETURNS TABLE (item int, result int, owner_id text) LANGUAGE plpgsql AS $$
DECLARE
    item_queue text;
    item_flags smallint;
    -- The free capacity of each of limited_queues.
    remaining bigint[];
    initially_remaining bigint[];
    -- The position of item_queue in limited_queues, or NULL if it has no capacity.
    limited_index int;
BEGIN
    remaining := ARRAY(
        SELECT @.remaining_capacity(queue, cardinality(ids)) FROM unnest(limited_queues) queue);
    initially_remaining := remaining;

    FOR i IN 1 .. cardinality(ids) LOOP
        item_queue := @.item_value(queues, i);
        item_flags := @.item_value(flags, i);

        -- Report a taken unique key at once, unless the item may replace its owner (max_waits).
        IF check_keys_first AND max_waits[i] IS NULL THEN
            RETURN QUERY
            SELECT i AS item, {PUSH_CONFLICT} AS result, job.id AS owner_id
            FROM @.job job
            WHERE job.queue = item_queue
                AND job.unique_key = @.item_value(keys, i)
                AND job.state = {LIVE}
                AND job.predecessor IS NULL; -- It owns the key, and does not just wait for it.
            CONTINUE WHEN FOUND;
        END IF;

        limited_index := array_position(limited_queues, item_queue);
        SELECT i, pushed.result, pushed.owner_id
        INTO item, result, owner_id
        FROM @.push_one(
            job_queue => item_queue,
            job_id => ids[i],
            job_name => @.item_value(names, i),
            job_version => @.item_value(versions, i),
            job_rank => @.item_value(ranks, i),
            due_at => @.item_due_at(times[i], delays[i], now_ms),
            key => @.item_value(keys, i),
            job_header => @.item_value(headers, i),
            job_body => bodies[i],
            job_group => @.item_value(group_names, i),
            is_journaled => (item_flags & {ITEM_JOURNALED}) <> 0,
            is_tracked => (item_flags & {ITEM_TRACKED}) <> 0,
            job_dedup_ms => dedups_ms[i],
            remaining => CASE
                WHEN (item_flags & {ITEM_IGNORES_CAPACITY}) = 0 THEN remaining[limited_index]
                ELSE NULL -- unlimited
            END,
            max_wait => max_waits[i],
            now_ms => now_ms
        ) pushed;

        -- Count an added job against the capacity. A replacement adds a job only if the job that
        -- it should replace is running, in which case owner_id is the pushed id.
        IF limited_index IS NOT NULL
            AND (result = {PUSH_STORED} OR (result = {PUSH_REPLACED} AND owner_id = ids[i]))
        THEN
            remaining[limited_index] := remaining[limited_index] - 1;
        END IF;
        IF result <> {PUSH_STORED} THEN
            RETURN NEXT;
        END IF;
    END LOOP;

    INSERT INTO @.size_delta (queue, delta)
    SELECT queue, free_before - free_after AS delta
    FROM unnest(limited_queues, initially_remaining, remaining)
        AS limited(queue, free_before, free_after)
    WHERE free_before > free_after;

    -- push_one() has written an arrival for each blocked job.
    PERFORM @.merge_arrivals(queue)
    FROM unnest(queues) queue
    WHERE has_groups
    GROUP BY queue;

    -- A client that is told of a conflict assumes that the existing job is safe, so wait until the
    -- synchronous standbys have it.
    PERFORM @.await_standbys();
END $$;

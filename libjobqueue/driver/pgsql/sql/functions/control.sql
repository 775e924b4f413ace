-- SPDX-License-Identifier: MIT
--
-- Pauses and resumes queues, and asks workers to restart.
--
-- The table `control` has a single row. Workers see its `version` with every fetch, and read the
-- pauses again when it has changed. They restart when its `generation` has changed.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Tells the workers of a pause, resume, restart or cancel request, by incrementing control.version
-- and sending a notification. A restart also increments control.generation.
CREATE OR REPLACE FUNCTION @.notify_control(is_restart boolean) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.control AS c (version, generation) VALUES (1, is_restart::int)
    ON CONFLICT (id) DO UPDATE
        SET version = c.version + 1, generation = c.generation + excluded.generation;
    PERFORM @.notify({NOTIFY_CONTROL});
END $$;

-- Applies a CONTROL_* action (read, pause, resume or restart). An empty name means all queues.
--
-- A pause lasts for `ttl` milliseconds. With a `ttl` of 0 it lasts until it is resumed, and its
-- column `until` is 0. The attribution says who paused the queue and why.
--
-- Returns one row per pause, or one row with a NULL paused_queue if nothing is paused.
CREATE OR REPLACE FUNCTION @.set_control(
    action bigint, queue_name text, ttl bigint, new_attribution bytea
) RETURNS TABLE (
    now_ms bigint, control_version bigint, generation bigint, paused_queue text,
    paused_until bigint, pause_attribution bytea
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    now_ms := @.now_ms();
    IF action <> {CONTROL_READ} THEN
        PERFORM @.notify_control(action = {CONTROL_RESTART});
        -- Delete the expired pauses.
        DELETE FROM @.pause p WHERE p.until BETWEEN 1 AND now_ms;
    END IF;
    IF action = {CONTROL_PAUSE} THEN
        INSERT INTO @.pause (queue, until, attribution)
        VALUES (queue_name, CASE WHEN ttl > 0 THEN now_ms + ttl ELSE 0 END, new_attribution)
        ON CONFLICT (queue) DO UPDATE SET until = excluded.until, attribution = new_attribution;
    ELSIF action = {CONTROL_RESUME} THEN
        DELETE FROM @.pause p WHERE p.queue = queue_name;
    END IF;
    SELECT c.version, c.generation INTO control_version, generation FROM @.control c;
    RETURN QUERY SELECT now_ms, control_version, generation, p.queue, p.until, p.attribution
    FROM (SELECT) one_row LEFT JOIN @.pause p ON p.until = 0 OR p.until > now_ms ORDER BY p.queue;
END $$;

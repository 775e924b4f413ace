-- SPDX-License-Identifier: MIT
--
-- Pauses and resumes queues, and asks workers to restart.

-- include: reads.sql

-- Applies a CONTROL_* action. An empty name means all queues, and a `ttl` of 0 no time limit.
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
        PERFORM @.notify_control(is_restart => action = {CONTROL_RESTART});
        -- Delete the expired pauses.
        DELETE FROM @.pause AS pause
        WHERE pause.until >= 1
            AND pause.until <= now_ms;
    END IF;
    IF action = {CONTROL_PAUSE} THEN
        INSERT INTO @.pause (queue, until, attribution)
        SELECT
            queue_name AS queue,
            CASE WHEN ttl > 0 THEN now_ms + ttl ELSE 0 END AS until,
            new_attribution AS attribution
        ON CONFLICT (queue) DO UPDATE
        SET
            until = excluded.until,
            attribution = new_attribution;
    ELSIF action = {CONTROL_RESUME} THEN
        DELETE FROM @.pause AS pause WHERE pause.queue = queue_name;
    END IF;

    RETURN QUERY {controls};
END $$;

-- Increments the control version, and tells the listeners.
CREATE OR REPLACE FUNCTION @.notify_control(is_restart boolean) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.control AS control (version, generation)
    VALUES (1, CASE WHEN is_restart THEN 1 ELSE 0 END)
    ON CONFLICT (id) DO UPDATE
    SET
        version = control.version + 1,
        generation = control.generation + excluded.generation;
    PERFORM @.notify({NOTIFY_CONTROL});
END $$;

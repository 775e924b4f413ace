-- SPDX-License-Identifier: MIT
--
-- The checks that a client makes before it sleeps.

-- Checks the queues for work. Unless listener_ttl is NULL, it also registers the caller in the
-- table `listener` for listener_ttl milliseconds, so that pushes to these queues notify it.
--
-- scan_modes is unused; the driver sends it with the marks. Returns:
-- - ready: whether a queue has a ready job.
-- - next_delayed: when the next delayed job of any queue is due, or NULL.
-- - elapsed_us: how long this call took.
-- - round_at: when one of the queues next needs a round, or NULL.
-- - listener_position: how many idle listeners are woken before the caller, in the queue in which
--   they are fewest.
CREATE OR REPLACE FUNCTION @.poll(
    queues text[], epochs bigint[], scan_modes smallint[], marks_at bigint[], marks_seq bigint[],
    listener_key bigint, listener_ttl bigint, due_mark bigint,
    OUT now_ms bigint, OUT ready boolean, OUT next_delayed bigint, OUT elapsed_us bigint,
    OUT control_version bigint, OUT round_at bigint, OUT listener_position bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    started timestamptz := clock_timestamp();
BEGIN
    now_ms := @.now_ms();
    IF listener_ttl IS NOT NULL THEN
        SET LOCAL synchronous_commit = off;
        DELETE FROM @.listener AS listener WHERE listener.key = listener_key;
        INSERT INTO @.listener (key, expires_at, queue)
        SELECT
            listener_key AS key,
            now_ms + listener_ttl AS expires_at,
            queue_name AS queue
        FROM unnest(queues) AS queue_name
        ON CONFLICT DO NOTHING;
    END IF;

    SELECT min((
        SELECT count(*)
        FROM @.listener AS listener
        WHERE listener.queue = queue_name
            AND listener.key BETWEEN 0 AND listener_key - 1
            AND listener.expires_at > now_ms
            AND NOT listener.busy
    ))
    INTO listener_position
    FROM unnest(queues) AS queue_name;

    ready := false;
    FOR i IN 1 .. cardinality(queues) LOOP
        ready := @.has_ready(
            queues[i], epochs[i], @.queue_marks(marks_at, i), @.queue_marks(marks_seq, i));
        EXIT WHEN ready;
        round_at := least(
            round_at, (SELECT status.round_at FROM @.queue_status(queues[i], now_ms) AS status)
        );
    END LOOP;

    SELECT delayed.due
    INTO next_delayed
    FROM @.delayed AS delayed
    WHERE NOT delayed.is_successor
        AND delayed.due > due_mark
    ORDER BY delayed.due
    LIMIT 1;
    SELECT control.version INTO control_version FROM @.control AS control;
    elapsed_us := @.microseconds_since(started);
END $$;

-- Whether the job is done, dead or deleted.
CREATE OR REPLACE FUNCTION @.has_ended(job_id text) RETURNS boolean
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN NOT EXISTS (
        SELECT FROM @.job AS job
        WHERE job.id = job_id
            AND job.state = {LIVE}
    );
END $$;

-- SPDX-License-Identifier: MIT
--
-- Lets a worker wait for jobs in many queues cheaply.
--
-- To be notified of new jobs, an idle worker normally inserts one row (key, queue) per queue into
-- the table `listener`, under a random key. With 1,000 queues, it would change 1,000 rows whenever
-- it starts or stops waiting. Such a worker instead registers a "watch": it lists its queues once,
-- under the negative key ~key, and switches them all on and off with one row for the queue ''.
--
-- For a worker with the key 5, whose bitwise complement ~5 is -6:
--
--   key   queue
--   -6    'mail'   registered once
--   -6    'sms'    registered once
--   5     ''       the switch: the other two rows count only while this one exists

-- Replaces the list of a worker's queues. The list expires after `ttl` milliseconds.
CREATE OR REPLACE FUNCTION @.register_watch(queues text[], listener_key bigint, ttl bigint)
RETURNS void LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    now_ms bigint := @.now_ms();
BEGIN
    SET LOCAL synchronous_commit = off;

    DELETE FROM @.listener WHERE key = ~listener_key;

    INSERT INTO @.listener (key, expires_at, queue)
    SELECT ~listener_key AS key, now_ms + ttl AS expires_at, queue
    FROM unnest(queues) queue
    ON CONFLICT DO NOTHING;
END $$;

-- Given the keys of a queue's rows in `listener`, returns those of the workers to notify, the busy
-- ones last. In the example, -6 becomes 5 if the row (5, '') exists, and is dropped otherwise. Keys
-- that are not negative stay as they are.
CREATE OR REPLACE FUNCTION @.resolve_watches(queue_name text, listeners bigint[], now_ms bigint)
RETURNS bigint[] LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT waiting.key
        FROM unnest(listeners) given_key, LATERAL (
            SELECT *
            FROM @.listener
            WHERE key = CASE WHEN given_key < 0 THEN ~given_key ELSE given_key END
                AND expires_at > now_ms
                AND queue = CASE WHEN given_key < 0 THEN '' ELSE queue_name END
            OFFSET 0
        ) waiting
        ORDER BY waiting.busy, waiting.key);
END $$;

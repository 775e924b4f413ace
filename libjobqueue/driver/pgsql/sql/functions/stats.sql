-- SPDX-License-Identifier: MIT
--
-- Counts a queue's jobs by state. A job that is due or whose lease has expired counts as ready,
-- even before maintenance has moved it.

-- Two counts overlap with the others: `cancelled` is a part of `dead`, and `retrying` counts the
-- jobs that wait for another attempt after a failure.
CREATE OR REPLACE FUNCTION @.queue_counts(
    queue_name text,
    OUT now_ms bigint,
    OUT ready bigint,
    OUT delayed bigint,
    OUT reserved bigint,
    OUT dead bigint,
    OUT oldest_ready_at bigint,
    OUT capacity bigint,
    OUT blocked bigint,
    OUT cancelled bigint,
    OUT retrying bigint
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    now_ms := @.now_ms();

    WITH unfinished(state, available_at) AS (
        SELECT {READY}, available_at FROM @.ready WHERE queue = queue_name
        UNION ALL
        SELECT {READY}, available_at FROM @.rescued WHERE queue = queue_name
        UNION ALL
        SELECT
            CASE WHEN is_successor OR due > now_ms THEN {DELAYED} ELSE {READY} END AS state,
            due AS available_at
        FROM @.delayed
        WHERE queue = queue_name
        UNION ALL
        SELECT
            CASE WHEN lease_expires_at > now_ms THEN {RESERVED} ELSE {READY} END AS state,
            (SELECT available_at FROM @.job WHERE seq = reservation.seq) AS available_at
        FROM @.queue_reservations(queue_name) reservation
    )
    SELECT
        count(*) FILTER (WHERE state = {READY}),
        count(*) FILTER (WHERE state = {DELAYED}),
        count(*) FILTER (WHERE state = {RESERVED}),
        min(available_at) FILTER (WHERE state = {READY})
    INTO ready, delayed, reserved, oldest_ready_at
    FROM unfinished;

    SELECT count(*), count(*) FILTER (WHERE reason = {REASON_CANCELLED})
    INTO dead, cancelled
    FROM @.job
    WHERE queue = queue_name
        AND died_at IS NOT NULL;

    SELECT count(*) INTO blocked
    FROM @.blocked
    WHERE queue = queue_name;

    SELECT count(*) INTO retrying
    FROM @.job j
    WHERE j.queue = queue_name
        AND {is_retrying};

    capacity := @.get_capacity(queue_name);
END $$;

-- SPDX-License-Identifier: MIT
--
-- The "simple" pushes on the application's connection (core/client/view.c). They return no row
-- unless they have stored the job. tx_push then decides.
--
-- They are written for a new connection, which must load every table, function, operator and cast
-- that a statement mentions. They therefore run no stored function, and quote numbers that would
-- need a cast. `IS TRUE` keeps the planner from loading a comparison's operator families.

-- include: application.sql

-- fragment: has_compatible_schema
to_regclass('@.compatible_{COMPATIBLE_VERSION}') IS NOT NULL

-- name: tx_has_schema
SELECT 1 WHERE {has_compatible_schema};

-- fragment: now_ms
floor(date_part('epoch'::text, clock_timestamp()) * '1000')::bigint

-- fragment: insert_job(available_at)
-- The statement continues with a subquery `new`, which has the queue and the times.
INSERT INTO @.job (
    id, name, version, rank, tracked, dedup_ms, header, body, queue, enqueued_at, available_at
)
SELECT :id, :name, :version, :rank, :tracked::text::boolean, :dedup_ms, :header::text::bytea,
    :body::text::bytea, new.queue, new.now_ms, {available_at}

-- fragment: may_insert
:store_database_id::text = {connected_database_id}
    AND {has_compatible_schema}
    AND (SELECT value > '0' FROM @.capacity WHERE queue = new.queue) IS NOT TRUE

-- fragment: can_notify
-- As in the stored function notify().
pg_notification_queue_usage() < '0.5'

-- name: tx_push_ready
-- Its wakeup chooses no listener (wakeup.c), which would cost a quarter more.
-- params: id, name, version, rank, tracked, dedup_ms, header, body, queue, store_database_id, size
WITH job AS (
    {insert_job(new.now_ms)}
    FROM (SELECT :queue::text AS queue, {now_ms} AS now_ms) new
    WHERE {may_insert}
    ON CONFLICT DO NOTHING
    RETURNING queue, rank, available_at, seq
)
INSERT INTO @.ready (queue, rank, available_at, seq, size)
SELECT queue, rank, available_at, seq, :size FROM job
RETURNING CASE WHEN {can_notify} THEN
    pg_notify('{CHANNEL}', concat({NOTIFY_WAKEUP}, '0 ', seq, ' ', queue))
END IS NULL;

-- name: tx_push_delayed
-- The job is due at :at or, if that is NULL, after :delay. It is declined if it is due already.
-- params: id, name, version, rank, tracked, dedup_ms, header, body, queue, at, delay
-- params: store_database_id, size
WITH job AS (
    {insert_job(new.due)}
    FROM (
        SELECT :queue::text AS queue, now_ms, coalesce(:at::bigint, now_ms + :delay::bigint) AS due
        FROM (SELECT {now_ms} AS now_ms) clock
    ) new
    WHERE (new.due > new.now_ms) IS TRUE AND {may_insert}
    ON CONFLICT DO NOTHING
    RETURNING queue, rank, available_at, seq
)
INSERT INTO @.delayed (queue, rank, due, seq, size)
SELECT queue, rank, available_at, seq, :size FROM job
RETURNING CASE WHEN {can_notify} THEN
    pg_notify('{CHANNEL}', concat({NOTIFY_DELAYED}, queue))
END IS NULL;

-- SPDX-License-Identifier: MIT
--
-- The statements that the application executes on its own connection, to push or complete a job in
-- its own transaction (tx_statement.c). The casts are for clients that send every value as a
-- string. Bytes are cast through text, so that clients which ask the server for the parameter
-- types, such as asyncpg, accept a string.

-- fragment: connected_database_id
-- A text that identifies the database: the server's start time and the database's name. A push
-- compares it with the store's, and returns no row if the application is connected elsewhere. The
-- server's system identifier would not do, because a restored copy has the same one.
concat((date_part('epoch'::text, pg_postmaster_start_time()) * '1000000')::bigint, ' ',
    current_database())

-- fragment: has_compatible_schema
to_regclass('@.compatible_{COMPATIBLE_VERSION}') IS NOT NULL

-- name: tx_push
-- Inserts a job. The result is 'stored', 'duplicate' or 'full'. :due is 0 for now, a time in
-- milliseconds if positive, or a negated delay. A :store_database_id of NULL skips the comparison
-- of the databases.
-- params: id, queue, name, version, priority, due, header, body, group, journaled, tracked
-- params: dedup_ms, store_database_id
SELECT id, result FROM @.push_message(
    :id::text, :queue::text, :name::text, :version::bigint, :priority::bigint, :due::bigint,
    :header::text::bytea, :body::text::bytea, :group::text::bytea, :journaled::bigint,
    :tracked::bigint, :dedup_ms::bigint, {LISTEN})
WHERE coalesce(:store_database_id::text = {connected_database_id}, true);

-- name: tx_push_deferred
-- Replaces tx_push for a job with a unique key, which would stay locked until the application
-- commits. This only adds a message to `journal`, from which a worker later creates the job.
-- params: queue, id, data, store_database_id
SELECT id, result FROM @.add_message(:queue::text, :id::text, :data::text::bytea, {LISTEN})
WHERE coalesce(:store_database_id::text = {connected_database_id}, true);

-- name: tx_done
-- Completes a job. Raises an error if the worker has lost the reservation. The done job is kept for
-- :keep_ms, and without its payload if :drop_body is 1.
-- params: id, worker_id, seq, nonce, keep_ms, drop_body, result, history_entry
SELECT @.done(
    :id::text, :worker_id::text, :seq::bigint, :nonce::bigint, :keep_ms::bigint, :drop_body::bigint,
    :result::text::bytea, :history_entry::text::bytea
) AS done;

-- name: tx_database_get
-- Identifies the connection's database, to check that it is the store's. The schema version is the
-- default of the first column of schema_version. Reading it from the catalog cannot abort the
-- application's transaction if that table is missing. The version is NULL then, and also if the
-- schema is incompatible, so that the caller lets the driver examine it.
SELECT
    {connected_database_id} AS id,
    (
        SELECT pg_get_expr(adbin, adrelid)::bigint
        FROM pg_attrdef
        WHERE adrelid = to_regclass('@.schema_version')
            AND adnum = 1
            AND {has_compatible_schema}
    ) AS version,
    -- For error messages: "shop on 10.0.0.5:5432".
    concat(current_database(), ' on ', coalesce(host(inet_server_addr()), 'localhost'), ':',
        current_setting('port')) AS name;

-- name: tx_database_check
-- A name that no database of the server has is a pooler's alias, and is accepted too.
-- params: name
SELECT 0 AS has_push_function
WHERE NOT EXISTS (
    SELECT FROM pg_catalog.pg_database WHERE datname = :name::text AND datname <> current_database()
);

-- ---- bulk pushes --------------------------------------------------------------------------------

-- fragment: list(parameter)
-- An array that arrives with one element per line, and an empty line for NULL. The server reads
-- that faster than an array literal, and no name can contain a line break.
string_to_array({parameter}::text, chr(10), '')

-- name: tx_push_bulk
-- Uses the same function as the store's own connection. That would notify only workers which are
-- idle now, whereas one may become idle before the application commits.
-- params: queues, delays, times, store_database_id
-- params: ids, names, versions, ranks, headers, bodies, groups, flags, dedups_ms
WITH given AS MATERIALIZED (
    SELECT {list(:queues)} AS queues, {list(:delays)}::bigint[] AS delays,
        {list(:times)}::bigint[] AS times, @.now_ms() AS now_ms
    WHERE :store_database_id::text = {connected_database_id}
)
SELECT item, CASE result WHEN {EEXISTS} THEN 'duplicate' WHEN {EFULL} THEN 'full' END AS result
FROM given, @.push_items(
    {list(:ids)}, queues, {list(:names)}, {list(:versions)}::int[], {list(:ranks)}::smallint[],
    delays, times, keys => NULL, headers => {list(:headers)}::bytea[],
    bodies => {list(:bodies)}::bytea[], max_waits => NULL, group_names => {list(:groups)}::bytea[],
    flags => {list(:flags)}::smallint[], dedups_ms => {list(:dedups_ms)}::bigint[],
    may_notify => false)
UNION ALL
SELECT 0 AS item, CASE WHEN {LISTEN} THEN
    @.notify_queue(queue, min(due), now_ms, count(*), always => true, is_push => true)::text
END AS result
FROM (
    SELECT now_ms, unnest(queues) AS queue,
        @.item_due_at(unnest(times), unnest(delays), now_ms) AS due
    FROM given
) job
GROUP BY queue, now_ms, due > now_ms;

-- name: tx_push_bulk_deferred
-- Does what add_message() would for each push.
-- params: queues, ids, data, store_database_id
WITH message AS (
    INSERT INTO @.journal (queue, id, data, kind, mark)
    SELECT unnest({list(:queues)}), unnest({list(:ids)}), unnest({list(:data)}::bytea[]),
        {JOURNAL_MESSAGE}, (SELECT @.now_ms())
    WHERE :store_database_id::text = {connected_database_id}
    RETURNING queue, mark
)
SELECT 0 AS item, CASE WHEN {LISTEN} THEN
    @.notify_queue(queue, 0, mark, count(*), always => true, is_push => true)::text
END AS result
FROM message
GROUP BY queue, mark;

-- ---- simple pushes ------------------------------------------------------------------------------

-- The "simple" pushes on the application's connection (JOBQ_TX_SIMPLE). They return no row
-- unless they have stored the job. tx_push then decides.
--
-- They are written for a new connection, which must load every table, function, operator and cast
-- that a statement mentions. They therefore run no stored function, and quote numbers that would
-- need a cast. `IS TRUE` keeps the planner from loading a comparison's operator families.

-- name: tx_has_schema
SELECT 1 WHERE {has_compatible_schema};

-- fragment: now_ms
floor(date_part('epoch'::text, clock_timestamp()) * '1000')::bigint

-- fragment: given
-- The columns that a statement needs more than once, because it can use a parameter only once.
SELECT :queue::text AS queue_name, :group::text::bytea AS job_group, :rank::smallint AS job_rank,
    {now_ms} AS now_ms

-- fragment: insert_job(available_at)
-- The statement continues with a subquery that has the columns of `given`.
INSERT INTO @.job (
    id, name, version, tracked, dedup_ms, header, body, unique_key, queue, group_name, rank,
    enqueued_at, available_at
)
SELECT :id, :name, :version, :tracked::text::boolean, :dedup_ms, :header::text::bytea,
    :body::text::bytea, :key::text::bytea, queue_name, job_group, job_rank, now_ms, {available_at}

-- fragment: may_insert
:store_database_id::text = {connected_database_id}
    AND {has_compatible_schema}
    AND (SELECT value > '0' FROM @.capacity WHERE queue = queue_name) IS NOT TRUE

-- fragment: can_notify
-- As in the stored functions notify() and notify_queue().
{LISTEN} AND pg_notification_queue_usage() < '0.5' AND {try_notify_locks}

-- fragment: wake_worker
-- Its wakeup chooses no listener (wakeup.c), which would cost a quarter more.
CASE WHEN {can_notify} THEN
    pg_notify('{CHANNEL}', concat({NOTIFY_WAKEUP}, '0 ', seq, ' ', queue))
END IS NULL

-- fragment: announce_delayed
CASE WHEN {can_notify} THEN
    pg_notify('{CHANNEL}', concat({NOTIFY_DELAYED}, queue))
END IS NULL

-- name: tx_push_ready
-- params: id, name, version, tracked, dedup_ms, header, body, key, queue, group, rank
-- params: store_database_id, size
WITH job AS (
    {insert_job(now_ms)}
    FROM ({given}) given
    WHERE {may_insert}
    ON CONFLICT DO NOTHING
    RETURNING queue, rank, available_at, seq
)
INSERT INTO @.ready (queue, rank, available_at, seq, size)
SELECT queue, rank, available_at, seq, :size FROM job
RETURNING {wake_worker};

-- name: tx_push_blocked
-- For a job with a group. It writes what the stored function block_jobs() would.
-- params: id, name, version, tracked, dedup_ms, header, body, key, queue, group, rank
-- params: store_database_id
WITH job AS (
    {insert_job(coalesce(future_ms, now_ms))}
    FROM (
        SELECT *, CASE WHEN {may_read_blocked} THEN {latest_future_time} END AS future_ms
        FROM ({given}) given
    ) timed
    WHERE {may_insert}
    ON CONFLICT DO NOTHING
    RETURNING queue, group_name, rank, available_at, seq
), arrival AS (
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT queue, '{JOURNAL_ARRIVAL}', true, group_name, '1', available_at FROM job
)
INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
SELECT queue, group_name, rank, available_at, seq FROM job
RETURNING {wake_worker};

-- name: tx_push_delayed
-- The job is due at :at or, if that is NULL, after :delay. It is declined if it is due already.
-- params: id, name, version, tracked, dedup_ms, header, body, key, queue, group, rank
-- params: at, delay, store_database_id, size
WITH job AS (
    {insert_job(due)}
    FROM ({given}) given,
        LATERAL (SELECT coalesce(:at::bigint, now_ms + :delay::bigint) AS due) timed
    WHERE (due > now_ms) IS TRUE AND {may_insert}
    ON CONFLICT DO NOTHING
    RETURNING queue, group_name, rank, available_at, seq
)
INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
SELECT queue, rank, available_at, seq, :size, group_name IS NOT NULL FROM job
RETURNING {announce_delayed};

-- ---- unique keys outside a transaction ----------------------------------------------------------

-- These statements commit at once, so they leave no key locked. They save a web request the store's
-- own connection, which handles every case that they decline.

-- name: tx_unique_check
-- At a stricter isolation level, a concurrent push of the key would cause a serialization failure.
-- params: queue
SELECT 1
WHERE current_setting('transaction_isolation') = 'read committed'
    AND NOT EXISTS (
        SELECT FROM @.journal
        WHERE kind = '{JOURNAL_MESSAGE}' AND id IS NOT NULL AND (queue = :queue::text) IS TRUE);

-- fragment: is_plain_owner
-- The job owns the key, and certainly is not ending. The pushed id is free.
queue = :queue::text AND unique_key = :key::text::bytea AND state = {LIVE} AND predecessor IS NULL
    AND cancel IS NULL AND NOT has_attachments
    AND NOT EXISTS (SELECT FROM @.job WHERE id = :id::text)
    AND :store_database_id::text = {connected_database_id}
    AND {has_compatible_schema}

-- name: tx_merge_keeping
-- With synchronous standbys, a conflict must wait for them, as in the function await_standbys().
-- params: queue, key, id, store_database_id
SELECT id, 'conflict' AS result
FROM @.job
WHERE {is_plain_owner} AND current_setting('synchronous_standby_names') = '';

-- name: tx_merge_replacing
-- The usual case of debouncing: the owner is delayed, has never run, and stays delayed. The
-- function overwrite() would then have nothing to reset. A :max_wait of NULL sets no limit.
-- params: queue, key, id, store_database_id
-- params: at, delay, max_wait, name, version, rank, tracked, header, body, group, size
WITH owner AS (
    SELECT seq, available_at, enqueued_at, {now_ms} AS now_ms
    FROM @.job
    WHERE {is_plain_owner}
        AND coalesce(deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since,
            snoozed_for, suspensions, due_since) IS NULL
        AND awaited IS NULL AND (admission = '0') IS TRUE
        AND NOT (rescued OR has_detail OR journaled)
    FOR NO KEY UPDATE
), timed AS (
    SELECT *, least(
        coalesce(:at::bigint, now_ms + :delay::bigint), enqueued_at + :max_wait::bigint) AS due
    FROM owner
), old_entry AS (
    DELETE FROM @.delayed
    WHERE is_successor = false
        AND due = (SELECT available_at FROM timed WHERE least(available_at, timed.due) > now_ms)
        AND seq = (SELECT seq FROM timed)
    RETURNING seq
), job AS (
    UPDATE @.job
    SET name = :name, version = :version, rank = :rank,
        tracked = tracked OR :tracked::text::boolean, header = :header::text::bytea,
        body = :body::text::bytea, group_name = :group::text::bytea,
        (available_at, deadline_base) = (SELECT due, now_ms FROM timed)
    WHERE seq = (SELECT seq FROM old_entry)
    RETURNING id, queue, group_name, rank, available_at, seq
), entry AS (
    INSERT INTO @.delayed (queue, rank, due, seq, size, has_group)
    SELECT queue, rank, available_at, seq, :size, group_name IS NOT NULL FROM job
)
SELECT id, 'replaced' AS result, {announce_delayed} FROM job;

-- ---- flows and signals --------------------------------------------------------------------------

-- jobq_tx_dialect describes these statements.

-- name: tx_capacity_get
-- params: queue
SELECT @.get_capacity(:queue::text);

-- name: tx_size_get
-- params: queue
SELECT @.count_jobs(:queue::text);

-- name: tx_key_get
-- params: queue, key
SELECT encode(value, 'hex')
FROM @.kv
WHERE queue = :queue::text
    AND key = :key::text::bytea;

-- name: tx_first_key_get
-- params: queue, from, to
SELECT encode(key, 'hex')
FROM @.kv
WHERE queue = :queue::text
    AND key >= :from::text::bytea
    AND key < :to::text::bytea
ORDER BY key
LIMIT 1;

-- name: tx_keys_add
-- This insert need not shrink the gaps of `kv`, because they never cover a new flow's keys.
INSERT INTO @.kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
(:queue::text, :key::text::bytea, :value::text::bytea);

-- name: tx_key_swap
-- Compare-and-swap: writes the key if it is missing or still has the expected value.
-- params: queue, key, value, expected
INSERT INTO @.kv AS existing (queue, key, value)
VALUES (:queue::text, :key::text::bytea, :value::text::bytea)
ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value
WHERE existing.value = :expected::text::bytea;

-- name: tx_message_add
-- params: queue, id, data
SELECT result FROM @.add_message(:queue::text, :id::text, :data::text::bytea, {LISTEN});

-- name: tx_job_queue_get
-- Finds the queue of a job that is not done. A unique job that was pushed in a transaction is only
-- a message in `journal` until a worker creates it. Both parameters are the job's id.
-- params: id, message_id
SELECT encode(convert_to(queue, 'UTF8'), 'hex') AS queue,
    CASE WHEN state = {DEAD} THEN 1 ELSE 0 END AS is_dead
FROM @.job
WHERE id = :id::text
    AND state <> {DONE}
UNION ALL
SELECT encode(convert_to(queue, 'UTF8'), 'hex') AS queue, 0 AS is_dead
FROM @.journal
WHERE kind = {JOURNAL_MESSAGE}
    AND id = :message_id::text
LIMIT 1;

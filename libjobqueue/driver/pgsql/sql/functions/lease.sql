-- SPDX-License-Identifier: MIT
--
-- Worker records and leases. If a lease expires, maintenance rescues the worker's jobs, that is,
-- makes them ready again. A reservation is identified by the job's primary key (seq) and a random
-- number (nonce).
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Returns a worker's numeric key and whether its lease has expired, or NULLs for an unknown worker.
-- If the lease has expired, this also locks the worker's row. Maintenance may be about to rescue
-- the worker's jobs, and it locks that row before the reservations. Locking in the same order
-- prevents a deadlock.
CREATE OR REPLACE FUNCTION @.find_worker(
    worker_id text, now_ms bigint, OUT key int, OUT expired boolean
) LANGUAGE plpgsql AS $$
BEGIN
    SELECT w.key, w.lease_expires_at <= now_ms INTO key, expired
    FROM @.worker w WHERE w.id = worker_id;
    IF expired THEN
        SELECT w.key INTO key FROM @.worker w WHERE w.id = worker_id FOR NO KEY UPDATE;
    END IF;
END $$;

-- The heartbeat: extends a worker's lease, and creates its record if necessary. The running_*
-- arrays list the jobs that it has started, which count as crashed if the lease expires. The new_*
-- parameters describe the worker, and are all ignored if new_host is NULL.
--
-- was_rescued says that the worker has lost jobs since its last renewal. control_version is a
-- counter whose change tells it of a pause, restart or cancel request.
CREATE OR REPLACE FUNCTION @.renew(
    worker_id text, lease_ms bigint, running_seqs bigint[], running_nonces bigint[],
    new_host text, new_pid bigint, new_queues text, new_handlers text, new_processes bigint,
    new_label text, new_status text, new_schedules text,
    OUT now_ms bigint, OUT reserved_count bigint, OUT was_rescued boolean,
    OUT control_version bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    worker_key int;
BEGIN
    now_ms := @.now_ms();
    SELECT w.key, w.rescued INTO worker_key, was_rescued FROM @.worker w WHERE w.id = worker_id
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        INSERT INTO @.worker (id, lease_expires_at, lease, started_at)
        VALUES (worker_id, now_ms + lease_ms, lease_ms, now_ms)
        RETURNING key, rescued INTO worker_key, was_rescued;
    END IF;
    UPDATE @.worker w SET
        lease_expires_at = now_ms + lease_ms, lease = lease_ms, rescued = false,
        running_seq = running_seqs, running_nonce = running_nonces,
        host = coalesce(new_host, w.host),
        pid = CASE WHEN new_host IS NULL THEN w.pid ELSE new_pid END,
        queues = CASE WHEN new_host IS NULL THEN w.queues ELSE new_queues END,
        handlers = CASE WHEN new_host IS NULL THEN w.handlers ELSE new_handlers END,
        label = CASE WHEN new_host IS NULL THEN w.label ELSE new_label END,
        status = CASE WHEN new_host IS NULL THEN w.status ELSE new_status END,
        schedules = CASE WHEN new_host IS NULL THEN w.schedules ELSE new_schedules END,
        processes = CASE WHEN new_host IS NULL THEN w.processes ELSE new_processes END
    WHERE w.key = worker_key;
    SELECT count(*) INTO reserved_count FROM @.reserved r WHERE r.worker = worker_key;
    SELECT c.version INTO control_version FROM @.control c;
END $$;

-- Deletes a worker's record unless it still has jobs, and ends its notifications. A worker with
-- many queues has registered those under the bitwise complement of its listener_key.
CREATE OR REPLACE FUNCTION @.deregister(worker_id text, listener_key bigint) RETURNS void
LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    DELETE FROM @.worker w WHERE w.id = worker_id
        -- `OFFSET 0`, here and below, keeps the planner from turning the subquery into a join, so
        -- it stays one index lookup per row.
        AND NOT EXISTS (SELECT FROM @.reserved r WHERE r.worker = w.key OFFSET 0);
    DELETE FROM @.listener l WHERE l.key IN (listener_key, ~listener_key);
END $$;

-- Lists the jobs that a worker has reserved. uses_journal is always false: all SQL drivers return
-- these columns, but only MySQL needs that one.
CREATE OR REPLACE FUNCTION @.worker_reservations(worker_id text)
RETURNS TABLE (id text, queue text, seq bigint, nonce bigint, uses_journal boolean, cancel smallint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY SELECT j.id, r.queue, r.seq, r.nonce, false, j.cancel
    FROM @.reserved r, LATERAL (SELECT * FROM @.job x WHERE x.seq = r.seq OFFSET 0) j
    WHERE r.worker = (SELECT w.key FROM @.worker w WHERE w.id = worker_id)
    -- `+ 0` keeps the planner from reading the reservations of all workers in primary key order
    -- instead of using the index reserved_worker.
    ORDER BY r.seq + 0;
END $$;

-- Lists the workers that are alive or still have jobs.
CREATE OR REPLACE FUNCTION @.list_workers() RETURNS TABLE (
    id text, host text, queues text, handlers text, label text, status text, schedules text,
    pid bigint, processes bigint, started_at bigint, lease_expires_at bigint, lease bigint,
    running_count int, reserved_count bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY SELECT w.id, w.host, w.queues, w.handlers, w.label, w.status, w.schedules, w.pid,
        w.processes, w.started_at, w.lease_expires_at, w.lease, cardinality(w.running_seq),
        (SELECT count(*) FROM @.reserved r WHERE r.worker = w.key)
    FROM @.worker w
    WHERE w.lease_expires_at > (SELECT @.now_ms())
        OR EXISTS (SELECT FROM @.reserved r WHERE r.worker = w.key OFFSET 0)
    ORDER BY w.key;
END $$;

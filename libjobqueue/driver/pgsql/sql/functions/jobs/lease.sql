-- SPDX-License-Identifier: MIT
--
-- Renews, lists and deletes the records of workers.

-- The heartbeat: extends a worker's lease, and creates its record if necessary. The new_*
-- parameters describe the worker, and are all ignored if new_host is NULL.
--
-- was_rescued says that the worker has lost jobs since its last renewal.
CREATE OR REPLACE FUNCTION @.renew(
    worker_id text, lease_ms bigint, running_seqs bigint[], running_nonces bigint[],
    new_host text, new_pid bigint, new_queues text, new_handlers text, new_processes bigint,
    new_label text, new_status text, new_schedules text,
    OUT now_ms bigint, OUT reserved_count bigint, OUT was_rescued boolean,
    OUT control_version bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    has_description boolean := new_host IS NOT NULL;
    worker_key int;
BEGIN
    now_ms := @.now_ms();
    SELECT worker.key, worker.rescued
    INTO worker_key, was_rescued
    FROM @.worker AS worker
    WHERE worker.id = worker_id
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        INSERT INTO @.worker (id, lease_expires_at, lease, started_at)
        SELECT
            worker_id AS id,
            now_ms + lease_ms AS lease_expires_at,
            lease_ms AS lease,
            now_ms AS started_at
        RETURNING key, rescued
        INTO worker_key, was_rescued;
    END IF;

    UPDATE @.worker AS worker
    SET
        lease_expires_at = now_ms + lease_ms,
        lease = lease_ms,
        rescued = false,
        running_seq = running_seqs,
        running_nonce = running_nonces,
        host = CASE WHEN has_description THEN new_host ELSE worker.host END,
        pid = CASE WHEN has_description THEN new_pid ELSE worker.pid END,
        queues = CASE WHEN has_description THEN new_queues ELSE worker.queues END,
        handlers = CASE WHEN has_description THEN new_handlers ELSE worker.handlers END,
        label = CASE WHEN has_description THEN new_label ELSE worker.label END,
        status = CASE WHEN has_description THEN new_status ELSE worker.status END,
        schedules = CASE WHEN has_description THEN new_schedules ELSE worker.schedules END,
        processes = CASE WHEN has_description THEN new_processes ELSE worker.processes END
    WHERE worker.key = worker_key;

    SELECT count(*)
    INTO reserved_count
    FROM @.reserved AS reservation
    WHERE reservation.worker = worker_key;
    SELECT control.version INTO control_version FROM @.control AS control;
END $$;

-- Returns a worker's numeric key and whether its lease has expired, or NULLs for an unknown worker.
-- If the lease has expired, this also locks the worker's row. Maintenance may be about to rescue
-- the worker's jobs, and it locks that row before the reservations. Locking in the same order
-- prevents a deadlock.
CREATE OR REPLACE FUNCTION @.find_worker(
    worker_id text, now_ms bigint, OUT key int, OUT expired boolean
) LANGUAGE plpgsql AS $$
BEGIN
    SELECT worker.key, worker.lease_expires_at <= now_ms AS expired
    INTO key, expired
    FROM @.worker AS worker
    WHERE worker.id = worker_id;
    IF expired THEN
        SELECT worker.key
        INTO key
        FROM @.worker AS worker
        WHERE worker.id = worker_id
        FOR NO KEY UPDATE;
    END IF;
END $$;

-- Deletes a worker's record unless it still has jobs, and its registrations as a listener. Those of
-- a watch have the key ~listener_key.
CREATE OR REPLACE FUNCTION @.deregister(worker_id text, listener_key bigint) RETURNS void
LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    DELETE FROM @.worker AS worker
    WHERE worker.id = worker_id
        AND NOT EXISTS (
            SELECT FROM @.reserved AS reservation WHERE reservation.worker = worker.key OFFSET 0
        );
    DELETE FROM @.listener AS listener WHERE listener.key IN (listener_key, ~listener_key);
END $$;

-- Lists the jobs that a worker has reserved. uses_journal is always false: all SQL drivers return
-- these columns, but only MySQL needs that one.
CREATE OR REPLACE FUNCTION @.worker_reservations(worker_id text)
RETURNS TABLE (id text, queue text, seq bigint, nonce bigint, uses_journal boolean, cancel smallint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY
    SELECT
        job.id,
        reservation.queue,
        reservation.seq,
        reservation.nonce,
        false AS uses_journal,
        job.cancel
    FROM @.reserved AS reservation,
        LATERAL (SELECT * FROM @.job AS job WHERE job.seq = reservation.seq OFFSET 0) AS job
    WHERE reservation.worker = (
        SELECT worker.key FROM @.worker AS worker WHERE worker.id = worker_id
    )
    -- `+ 0` keeps the planner from reading the reservations of all workers in primary key order
    -- instead of using the index reserved_worker.
    ORDER BY reservation.seq + 0;
END $$;

-- Lists the workers that are alive or still have jobs.
CREATE OR REPLACE FUNCTION @.list_workers() RETURNS TABLE (
    id text, host text, queues text, handlers text, label text, status text, schedules text,
    pid bigint, processes bigint, started_at bigint, lease_expires_at bigint, lease bigint,
    running_count int, reserved_count bigint
) LANGUAGE plpgsql {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY
    SELECT
        worker.id,
        worker.host,
        worker.queues,
        worker.handlers,
        worker.label,
        worker.status,
        worker.schedules,
        worker.pid,
        worker.processes,
        worker.started_at,
        worker.lease_expires_at,
        worker.lease,
        cardinality(worker.running_seq) AS running_count,
        (
            SELECT count(*) FROM @.reserved AS reservation WHERE reservation.worker = worker.key
        ) AS reserved_count
    FROM @.worker AS worker
    WHERE worker.lease_expires_at > (SELECT @.now_ms())
        OR EXISTS (
            SELECT FROM @.reserved AS reservation WHERE reservation.worker = worker.key OFFSET 0
        )
    ORDER BY worker.key;
END $$;

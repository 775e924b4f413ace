-- SPDX-License-Identifier: MIT
--
-- Rescues the jobs of dead workers by moving their entries from `reserved` to `rescued`.

-- Returns when a worker's jobs may be rescued. Workers could not renew while the server was down,
-- so nothing is rescued for one lease period after the server starts.
CREATE OR REPLACE FUNCTION @.rescue_time(lease_expires_at bigint, lease bigint) RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT greatest(lease_expires_at,
        (date_part('epoch', pg_postmaster_start_time()) * 1000)::bigint + lease)
$$;

-- Makes a worker's jobs ready again and returns their number. Each job counts as one of:
-- - crashed, if the worker had listed it as running. crash_entry is added to the job's history.
-- - stalled otherwise, which uses no try. After max_stalls stalls in a row (0 for no limit), the
--   job counts as crashed instead.
CREATE OR REPLACE FUNCTION @.rescue(
    worker_key int, max_jobs bigint, max_stalls bigint, crash_entry bytea, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    owner record;
    lost record;
    requeued record;
    crashed boolean;
    total bigint := 0;
BEGIN
    SELECT worker.running_seq, worker.running_nonce
    INTO owner
    FROM @.worker AS worker
    WHERE worker.key = worker_key;
    FOR lost IN
        -- Take a reservation if its job can be locked at once, or was deleted manually. A job thus
        -- stays with its worker while the handler has an open transaction that depends on the
        -- reservation (lock_reservation() and done()).
        DELETE FROM @.reserved AS reservation
        WHERE reservation.ctid = ANY (ARRAY(
            SELECT candidate.ctid
            FROM @.reserved AS candidate
            WHERE candidate.worker = worker_key
                AND (
                    (
                        SELECT true
                        FROM @.job AS job
                        WHERE job.seq = candidate.seq
                        FOR NO KEY UPDATE SKIP LOCKED
                    )
                    OR NOT EXISTS (SELECT FROM @.job AS job WHERE job.seq = candidate.seq OFFSET 0)
                )
            -- `+ 0` keeps the planner from reading the reservations of all workers in primary key
            -- order instead of using the index reserved_worker.
            ORDER BY candidate.seq + 0
            LIMIT max_jobs
            FOR UPDATE SKIP LOCKED
        ))
        RETURNING reservation.seq, reservation.nonce
    LOOP
        SELECT (max_stalls > 0 AND @.increment(job.stalls) >= max_stalls)
            OR EXISTS (
                SELECT FROM unnest(owner.running_seq, owner.running_nonce) AS running(seq, nonce)
                WHERE running.seq = lost.seq
                    AND running.nonce = lost.nonce
            )
        INTO crashed
        FROM @.job AS job
        WHERE job.seq = lost.seq
            AND job.state = {LIVE};
        CONTINUE WHEN NOT FOUND;

        UPDATE @.job AS job
        SET
            rescued = true,
            fence = @.increment(job.fence),
            deliveries = @.increment(job.deliveries),
            crashes = CASE WHEN crashed THEN @.increment(job.crashes) ELSE job.crashes END,
            stalls = CASE WHEN crashed THEN 0 ELSE @.increment(job.stalls) END,
            has_detail = job.has_detail OR (crashed AND crash_entry IS NOT NULL)
        WHERE job.seq = lost.seq
        RETURNING job.queue, job.rank, job.available_at, coalesce(length(job.body), 0) AS size
        INTO requeued;
        INSERT INTO @.rescued (queue, rank, available_at, seq, size)
        VALUES (requeued.queue, requeued.rank, requeued.available_at, lost.seq, requeued.size)
        ON CONFLICT DO NOTHING;
        IF crashed THEN
            PERFORM @.append_history(ARRAY[lost.seq], ARRAY[crash_entry]);
        END IF;
        -- Not every worker accepts rescued jobs at all times, so wake all of them.
        PERFORM @.notify_queue(requeued.queue, now_ms, now_ms, job_count => NULL);
        total := total + 1;
    END LOOP;
    -- If the worker is still alive, this flag tells it that it has lost jobs.
    UPDATE @.worker AS worker
    SET rescued = true
    WHERE worker.key = worker_key
        AND NOT worker.rescued
        AND total > 0;
    RETURN total;
END $$;

-- Rescues the jobs of workers whose record was deleted manually, and returns their number.
-- Also deletes worker records and listeners that expired long ago.
CREATE OR REPLACE FUNCTION @.rescue_orphans(max_jobs bigint, now_ms bigint) RETURNS bigint
LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    worker_retention_ms CONSTANT int := 3600000;
    listener_retention_ms CONSTANT int := 60000;
    worker_key int := -1;
    has_record boolean;
    total bigint := 0;
BEGIN
    SET LOCAL synchronous_commit = off;
    -- Visit each worker that has reservations, with one index lookup per worker.
    WHILE total < max_jobs LOOP
        SELECT
            reservation.worker AS worker_key,
            EXISTS (
                SELECT FROM @.worker AS worker WHERE worker.key = reservation.worker OFFSET 0
            ) AS has_record
        INTO worker_key, has_record
        FROM @.reserved AS reservation
        WHERE reservation.worker > worker_key
        ORDER BY reservation.worker
        LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF NOT has_record THEN
            total := total + @.rescue(worker_key, max_jobs - total,
                max_stalls => 0, crash_entry => NULL, now_ms => now_ms);
        END IF;
    END LOOP;

    DELETE FROM @.worker AS worker
    WHERE worker.key = ANY (ARRAY(
        SELECT candidate.key
        FROM @.worker AS candidate
        WHERE candidate.lease_expires_at < now_ms - worker_retention_ms - candidate.lease
            AND NOT EXISTS (
                SELECT FROM @.reserved AS reservation
                WHERE reservation.worker = candidate.key
                OFFSET 0
            )
        FOR UPDATE SKIP LOCKED
    ));
    DELETE FROM @.listener AS listener WHERE listener.expires_at < now_ms - listener_retention_ms;
    RETURN total;
END $$;

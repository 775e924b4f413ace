-- SPDX-License-Identifier: MIT
--
-- Reads and writes a job's attachments.
--
-- Every change also updates the job's row. Otherwise a transaction that deletes the job at the same
-- time could miss a new attachment and leave it behind. To avoid deadlocks, locks are taken in the
-- same order as elsewhere: the reservation, the job, and then its row in `delayed`.

-- Writes and then reads a job's attachments. There are two kinds of caller:
-- - A worker passes worker_id and its reservation (job_seq, job_nonce). The job starts to await
--   awaited_key, unless that key exists. The result is ELEASE if the reservation is lost.
-- - A client passes job_id and a NULL worker_id. The result is ENOTFOUND if the job is missing, or
--   if a write finds it done.
--
-- keys[i] is set to new_values[i], or deleted if that is NULL. With only_new, the result is EEXISTS
-- and nothing is written if one of the keys exists. With no_wait, a locked job raises an error.
--
-- The first row has the result (0 for success), the time and the value of awaited_key. With
-- read_all, the attachments follow in key order.
CREATE OR REPLACE FUNCTION @.attachments(
    queue_name text, job_id text, worker_id text, job_seq bigint, job_nonce bigint,
    keys bytea[], new_values bytea[], only_new boolean, awaited_key bytea, read_all boolean,
    no_wait boolean DEFAULT false
) RETURNS TABLE (result int, now_ms bigint, item_key bytea, item_value bytea)
LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    is_worker boolean := worker_id IS NOT NULL;
    has_writes boolean := cardinality(keys) > 0;
    is_change boolean := has_writes OR (is_worker AND awaited_key IS NOT NULL);
    -- The job that owns the attachments, as it was before this call.
    owner record;
BEGIN
    -- Identify the job. job_seq becomes NULL for an unknown id or a lost reservation.
    result := 0;
    IF NOT is_worker THEN
        job_seq := (@.find_seqs(ARRAY[job_id], queue_name))[1];
    ELSIF NOT @.lock_reservation(worker_id, job_seq, job_nonce) THEN
        job_seq := NULL;
    END IF;

    IF no_wait THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;
    IF is_change THEN
        SELECT job.queue, job.available_at, job.awaited
        INTO owner
        FROM @.job AS job
        WHERE job.seq = job_seq
            AND job.state <> {DONE}
        FOR NO KEY UPDATE;
        SET LOCAL lock_timeout TO DEFAULT;
    ELSE
        -- PostgreSQL treats the row lock on the reservation as a write. No data changes, so the
        -- commit need not wait for the disk.
        SET LOCAL synchronous_commit = off;
        SELECT job.queue INTO owner FROM @.job AS job WHERE job.seq = job_seq;
    END IF;

    IF NOT FOUND OR owner.queue <> queue_name THEN
        result := CASE WHEN is_worker THEN {ELEASE} ELSE {ENOTFOUND} END;
    ELSIF only_new THEN
        PERFORM
        FROM unnest(keys) AS given(key),
            LATERAL (
                SELECT FROM @.attachment AS attachment
                WHERE (attachment.queue, attachment.seq, attachment.key)
                    = (owner.queue, job_seq, given.key)
                LIMIT 1
            ) AS existing;
        IF FOUND THEN
            -- A client that repeats a signal takes EEXISTS to mean that the signal is safe. Wait
            -- until the synchronous standbys have the key, or a failover could lose it.
            PERFORM @.await_standbys();
            result := {EEXISTS};
        END IF;
    END IF;
    now_ms := @.now_ms();
    IF result <> 0 THEN
        RETURN NEXT;
        RETURN;
    END IF;

    FOR i IN 1 .. cardinality(keys) LOOP
        IF new_values[i] IS NULL THEN
            DELETE FROM @.attachment AS attachment
            WHERE (attachment.queue, attachment.seq, attachment.key)
                = (owner.queue, job_seq, keys[i]);
        ELSE
            INSERT INTO @.attachment (queue, seq, key, value)
            VALUES (owner.queue, job_seq, keys[i], new_values[i])
            ON CONFLICT (queue, seq, key) DO UPDATE
            SET value = excluded.value;
        END IF;
    END LOOP;

    -- Look up the awaited key. item_value, an output column, stays NULL if the key is missing.
    IF awaited_key IS NOT NULL THEN
        SELECT attachment.value
        INTO item_value
        FROM @.attachment AS attachment
        WHERE (attachment.queue, attachment.seq, attachment.key)
            = (owner.queue, job_seq, awaited_key);
    END IF;

    -- Begin or end the job's wait.
    IF is_change THEN
        UPDATE @.job AS job
        SET
            has_attachments = job.has_attachments OR has_writes,
            awaited = CASE
                -- A worker begins a wait if the key does not exist yet.
                WHEN is_worker AND item_value IS NULL THEN awaited_key
                -- A client's write leaves the wait in place, unless it writes the awaited key.
                WHEN NOT is_worker AND job.awaited <> ALL (keys) THEN job.awaited
                ELSE NULL
            END
        WHERE job.seq = job_seq;
        -- Wake the job if a client has written the key that it awaited before this call.
        IF NOT is_worker AND owner.awaited = ANY (keys) THEN
            PERFORM @.end_delay(job_seq, owner.available_at, now_ms);
        END IF;
    END IF;
    RETURN NEXT;

    IF read_all THEN
        RETURN QUERY
        SELECT
            NULL::int AS result,
            NULL::bigint AS now_ms,
            attachment.key AS item_key,
            attachment.value AS item_value
        FROM @.attachment AS attachment
        WHERE attachment.queue = owner.queue
            AND attachment.seq = job_seq
        ORDER BY attachment.key;
    END IF;
END $$;

-- Wakes a job that is delayed until due_at, unless it is a successor. The caller has locked its
-- row.
CREATE OR REPLACE FUNCTION @.end_delay(job_seq bigint, due_at bigint, now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    entry record;
BEGIN
    DELETE FROM @.delayed AS delayed
    WHERE NOT delayed.is_successor
        AND delayed.due = due_at
        AND delayed.seq = job_seq
    RETURNING delayed.queue, delayed.rank, delayed.size, delayed.has_group
    INTO entry;
    IF FOUND THEN
        -- The new due time is now. An overdue job keeps its earlier time, and so its position.
        due_at := least(due_at, now_ms);
        UPDATE @.job AS job SET available_at = due_at WHERE job.seq = job_seq;
        PERFORM @.add_entry(
            job_seq, entry.queue, entry.rank, due_at, entry.size, now_ms, entry.has_group);
        -- An overdue job could lie before the marks.
        IF due_at < now_ms - {LATE_MS} THEN
            PERFORM @.advance_scan_epoch(ARRAY[entry.queue]);
        END IF;
        PERFORM @.notify_queue(entry.queue, now_ms, now_ms);
    END IF;
END $$;

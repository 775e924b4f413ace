-- SPDX-License-Identifier: MIT
--
-- Reads and writes a job's attachments: named values that are stored and deleted with the job. They
-- hold the saved results of its handler's steps, and the signals that clients send to it.
--
-- To wait for a signal, a job stores the signal's key in job.awaited and becomes delayed. A client
-- that writes this key ends the delay.
--
-- Every change also updates the job's row. A concurrent acknowledgement or deletion of the job
-- therefore waits and then sees the change, or fails with a serialization error. Locks are taken in
-- the same order as elsewhere: the reservation, the job, and then its row in `delayed`.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Makes a job available now if it is delayed until due_at, unless it also waits for a unique key
-- (is_successor). The caller has locked the job's row.
CREATE OR REPLACE FUNCTION @.end_delay(job_seq bigint, due_at bigint, now_ms bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    entry record;
BEGIN
    DELETE FROM @.delayed d WHERE NOT d.is_successor AND d.due = due_at AND d.seq = job_seq
    RETURNING d.queue, d.rank, d.size, d.has_group INTO entry;
    IF FOUND THEN
        due_at := least(due_at, now_ms);
        UPDATE @.job j SET available_at = due_at WHERE j.seq = job_seq;
        PERFORM @.add_entry(
            job_seq, entry.queue, entry.rank, due_at, entry.size, now_ms, entry.has_group);
        -- Workers resume scanning after the last job that they took, and could miss an overdue job.
        -- Make them scan from the start.
        IF due_at < now_ms - {LATE_MS} THEN
            PERFORM @.advance_scan_epoch(ARRAY[entry.queue]);
        END IF;
        PERFORM @.notify_queue(entry.queue, now_ms, now_ms);
    END IF;
END $$;

-- Writes and then reads a job's attachments. There are two kinds of caller:
-- - A worker passes worker_id and its reservation (job_seq, job_nonce). The job starts to await
--   awaited_key, unless that key exists. The result is ELEASE if the reservation is lost.
-- - A client passes job_id and a NULL worker_id. The result is ENOTFOUND if the job is missing, or
--   if a write finds it done.
--
-- A NULL in new_values deletes its key. With only_new, the result is EEXISTS and nothing is written
-- if one of the keys exists. With no_wait, a locked job raises an error.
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
    has_writes boolean := cardinality(keys) > 0;
    is_change boolean := has_writes OR (worker_id IS NOT NULL AND awaited_key IS NOT NULL);
    job record;
BEGIN
    -- Find the job, and lock it if it will change.
    result := 0;
    IF worker_id IS NULL THEN
        job_seq := @.find_seq(job_id, queue_name);
    ELSIF NOT @.lock_reservation(worker_id, job_seq, job_nonce) THEN
        job_seq := NULL;
    END IF;
    IF no_wait THEN
        SET LOCAL lock_timeout = '10ms';
    END IF;
    IF is_change THEN
        SELECT j.queue, j.available_at, j.awaited INTO job FROM @.job j
        WHERE j.seq = job_seq AND j.state <> {DONE} FOR NO KEY UPDATE;
        SET LOCAL lock_timeout TO DEFAULT;
    ELSE
        -- Only the lock on the reservation is written, so the commit need not wait for the disk.
        SET LOCAL synchronous_commit = off;
        SELECT j.queue INTO job FROM @.job j WHERE j.seq = job_seq;
    END IF;

    -- Reject the call if the job is gone or a key is not new.
    IF NOT FOUND OR job.queue <> queue_name THEN
        result := CASE WHEN worker_id IS NULL THEN {ENOTFOUND} ELSE {ELEASE} END;
    ELSIF only_new THEN
        PERFORM FROM unnest(keys) k(key), LATERAL (
            SELECT FROM @.attachment a
            WHERE (a.queue, a.seq, a.key) = (job.queue, job_seq, k.key) LIMIT 1) existing;
        IF FOUND THEN
            -- The caller will rely on the existing key, so it must have reached the standbys.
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
            DELETE FROM @.attachment a
            WHERE (a.queue, a.seq, a.key) = (job.queue, job_seq, keys[i]);
        ELSE
            INSERT INTO @.attachment (queue, seq, key, value)
            VALUES (job.queue, job_seq, keys[i], new_values[i])
            ON CONFLICT (queue, seq, key) DO UPDATE SET value = excluded.value;
        END IF;
    END LOOP;

    -- Begin or end the job's wait for a key.
    IF awaited_key IS NOT NULL THEN
        SELECT a.value INTO item_value FROM @.attachment a
        WHERE (a.queue, a.seq, a.key) = (job.queue, job_seq, awaited_key);
    END IF;
    IF is_change THEN
        UPDATE @.job j SET
            has_attachments = j.has_attachments OR has_writes,
            awaited = CASE
                -- A worker begins a wait if the key does not exist yet.
                WHEN worker_id IS NOT NULL THEN CASE WHEN item_value IS NULL THEN awaited_key END
                -- A client's write leaves the wait in place, unless it writes the awaited key.
                WHEN j.awaited <> ALL (keys) THEN j.awaited END
        WHERE j.seq = job_seq;
        IF worker_id IS NULL AND job.awaited = ANY (keys) THEN
            PERFORM @.end_delay(job_seq, job.available_at, now_ms);
        END IF;
    END IF;
    RETURN NEXT;

    IF read_all THEN
        RETURN QUERY SELECT NULL::int, NULL::bigint, a.key, a.value FROM @.attachment a
        WHERE a.queue = job.queue AND a.seq = job_seq ORDER BY a.key;
    END IF;
END $$;

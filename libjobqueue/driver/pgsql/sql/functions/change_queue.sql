-- SPDX-License-Identifier: MIT
--
-- Moves waiting or dead jobs from the queue `source` to the queue `target`. change_queue.c calls
-- change_queue(), which checks each job and moves it with set_queue().
--
-- A waiting job has a row in `job`, whose primary key is `seq`, and an entry: a row in the table of
-- its state, which is ready, delayed, blocked (waiting for a limit) or rescued (ready again after
-- its worker's lease expired). A job that the limits have allowed to run is admitted. A successor
-- is a job that waits for another job, its predecessor, to release a unique key. Attachments are
-- named values that are stored with a job, such as the saved results of its handler's steps.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Moves one locked job. Returns 0, or ENOTFOUND if a worker has just reserved it, which the lock
-- does not prevent. The job's available_at is lowered to latest_at, unless that is NULL.
CREATE OR REPLACE FUNCTION @.set_queue(
    job_seq bigint, job_state int, source text, target text, latest_at bigint, now_ms bigint
) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    IF job_state <> {DEAD} AND @.remove_entries(job_seq) = '{}' THEN
        RETURN {ENOTFOUND};
    END IF;

    -- If the job counted against a limit of the source, another job may now run there.
    IF @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE}) THEN
        PERFORM @.notify_queue(source, now_ms, now_ms);
    END IF;

    -- The job must pass the target's limits anew. It therefore loses its admission, and the
    -- precedence that admitted jobs have (an even rank). It also returns to the group with which it
    -- was pushed: the source's limits may have added a suffix, or put a job without a group into
    -- the internal group 0x01.
    UPDATE @.job j SET
        queue = target, group_name = nullif({group_without_suffix}, decode('01', 'hex')),
        available_at = least(j.available_at, latest_at), admission = 0, rank = j.rank | 1,
        rescued = false
    WHERE j.seq = job_seq
    RETURNING j.rank, j.available_at, length(j.body) AS size, j.group_name, j.has_attachments
    INTO job;
    IF job.has_attachments THEN
        UPDATE @.attachment a SET queue = target WHERE a.queue = source AND a.seq = job_seq;
    END IF;
    IF job_state <> {DEAD} THEN
        PERFORM @.add_entry(job_seq, target, job.rank, job.available_at, job.size, now_ms,
            needs_admission => job.group_name IS NOT NULL);
    END IF;
    RETURN 0;
END $$;

-- Returns one result per id:
-- - 0: the job has moved, or with dry_run would have.
-- - ENOTFOUND: the source has no such waiting job (or dead job, if `dead` is set).
-- - EPENDING: the job is a successor or has one.
-- - EEXISTS: its unique key is taken in the target.
--
-- `fences` are the jobs' delivery counts as the caller read them. A job that has attachments and
-- has been delivered again since gets ENOTFOUND. The available_at of a blocked or admitted job is
-- lowered to its element of `times`, which lets the caller keep such jobs in order.
CREATE OR REPLACE FUNCTION @.change_queue(
    source text, target text, dead boolean, dry_run boolean, ids text[], fences bigint[],
    times bigint[]
) RETURNS SETOF int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    seqs bigint[] := @.lock_unreserved_jobs(ids);
    now_ms bigint := @.now_ms();
    results int[] := array_fill({ENOTFOUND}, ARRAY[cardinality(ids)]);
    size_change bigint := 0;
    latest_at bigint;
    job record;
BEGIN
    FOR job IN
        SELECT u.i, j.seq, j.unique_key, j.admission, j.reason, {unreserved_state} AS state,
            CASE
                WHEN dead OR j.unique_key IS NULL OR j.predecessor = {KEY_RELEASED} THEN 0
                WHEN j.predecessor IS NOT NULL THEN {EPENDING}
                WHEN (SELECT s.predecessor = j.seq AND s.state = {LIVE}
                    FROM @.job s WHERE s.seq = j.successor) THEN {EPENDING}
                WHEN @.key_has_owner(target, j.unique_key) THEN {EEXISTS}
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY u(seq, i),
            LATERAL (SELECT * FROM @.job x WHERE x.seq = u.seq OFFSET 0) j
        WHERE j.queue = source AND j.state = CASE WHEN dead THEN {DEAD} ELSE {LIVE} END
            AND NOT (j.has_attachments AND coalesce(j.fence, 0) > fences[u.i])
    LOOP
        results[job.i] := job.result;
        CONTINUE WHEN job.result <> 0 OR dry_run;

        latest_at := CASE WHEN job.state = {BLOCKED} OR job.admission & {ADMISSION_ADMITTED} <> 0
            THEN times[job.i] END;
        -- An EXCEPTION block costs a subtransaction, so only jobs with a unique key get one.
        IF job.unique_key IS NULL THEN
            results[job.i] := @.set_queue(job.seq, job.state, source, target, latest_at, now_ms);
        ELSE
            BEGIN
                results[job.i] :=
                    @.set_queue(job.seq, job.state, source, target, latest_at, now_ms);
            EXCEPTION WHEN unique_violation THEN
                results[job.i] := {EEXISTS}; -- a concurrent push took the key
            END;
        END IF;
        -- Cancelled jobs occupy no capacity.
        IF results[job.i] = 0 AND job.reason <> {REASON_CANCELLED} THEN
            size_change := size_change + 1;
        END IF;
    END LOOP;

    PERFORM @.free_capacity(source, size_change), @.free_capacity(target, -size_change);
    IF size_change > 0 AND NOT dead THEN
        -- Each job that became blocked has written an event. Combine them into one per group.
        PERFORM @.merge_arrivals(target);
        -- Workers resume scanning after the last job that they took, and could miss these older
        -- jobs. Make them scan from the start.
        PERFORM @.advance_scan_epoch(ARRAY[target]);
        PERFORM @.notify_queue(target, now_ms, now_ms, size_change);
    END IF;
    RETURN QUERY SELECT unnest(results);
END $$;

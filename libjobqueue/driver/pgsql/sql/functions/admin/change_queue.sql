-- SPDX-License-Identifier: MIT
--
-- Moves waiting or dead jobs to another queue. Limits belong to a queue, so a moved job must pass
-- those of the target.

-- Returns one result per id:
-- - 0: the job has moved, or with dry_run would have.
-- - ENOTFOUND: the source has no such waiting job (or dead job, if `dead` is set).
-- - EPENDING: the job is a successor or has one. Moving only one of the two would separate them.
-- - EEXISTS: its unique key is taken in the target.
--
-- fences[i] detects that job i has run since the caller examined it:
-- 1. A job that has started child jobs must stay in the source. The caller looks for children in
--    the job's attachments, and notes job.fence.
-- 2. Before this call locks the job, a worker may run it, and it may start a child.
-- 3. A job that now has attachments and a higher fence is therefore not moved, and gets ENOTFOUND.
--
-- times[i] keeps a blocked or admitted job's place in line, which depends on its available_at.
-- Suppose that A was pushed at 10:00 and B at 10:01. A's retry became due at 10:05, but A is ahead
-- because it has been admitted. The move loses that status, so the caller backdates A to 10:00.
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
    candidate record;
BEGIN
    -- `i` is the position in `ids`. Jobs that this query leaves out keep the result ENOTFOUND.
    FOR candidate IN
        SELECT
            given.i,
            j.seq,
            j.unique_key,
            j.admission,
            j.reason,
            {unreserved_state} AS state,
            CASE
                -- A job that holds no unique key and waits for none can always move.
                WHEN dead OR j.unique_key IS NULL OR j.predecessor = {KEY_RELEASED} THEN 0
                -- It waits for another job's key.
                WHEN j.predecessor IS NOT NULL THEN {EPENDING}
                -- Another job still waits for its key.
                WHEN (
                    SELECT successor_job.predecessor = j.seq AND successor_job.state = {LIVE}
                    FROM @.job AS successor_job
                    WHERE successor_job.seq = j.successor
                ) THEN {EPENDING}
                WHEN @.key_has_owner(target, j.unique_key) THEN {EEXISTS}
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY AS given(seq, i),
            LATERAL (SELECT * FROM @.job AS job WHERE job.seq = given.seq OFFSET 0) AS j
        WHERE j.queue = source
            AND j.state = CASE WHEN dead THEN {DEAD} ELSE {LIVE} END
            -- Leave out a job that may have started a child since the caller examined it.
            AND NOT (j.has_attachments AND coalesce(j.fence, 0) > fences[given.i])
    LOOP
        results[candidate.i] := candidate.result;
        CONTINUE WHEN candidate.result <> 0 OR dry_run;

        latest_at := CASE
            WHEN candidate.state = {BLOCKED} OR candidate.admission & {ADMISSION_ADMITTED} <> 0
            THEN times[candidate.i] END;
        -- An EXCEPTION block costs a subtransaction, so only jobs with a unique key get one.
        IF candidate.unique_key IS NULL THEN
            results[candidate.i] :=
                @.set_queue(candidate.seq, candidate.state, source, target, latest_at, now_ms);
        ELSE
            BEGIN
                results[candidate.i] :=
                    @.set_queue(candidate.seq, candidate.state, source, target, latest_at, now_ms);
            EXCEPTION WHEN unique_violation THEN
                results[candidate.i] := {EEXISTS}; -- a concurrent push took the key
            END;
        END IF;
        -- Cancelled jobs occupy no capacity.
        IF results[candidate.i] = 0 AND candidate.reason <> {REASON_CANCELLED} THEN
            size_change := size_change + 1;
        END IF;
    END LOOP;

    PERFORM @.free_capacity(source, size_change), @.free_capacity(target, -size_change);
    IF size_change > 0 AND NOT dead THEN
        PERFORM @.merge_arrivals(target);
        -- These older jobs could lie before the marks.
        PERFORM @.advance_scan_epoch(ARRAY[target]);
        PERFORM @.notify_queue(target, now_ms, now_ms, size_change);
    END IF;
    RETURN QUERY SELECT unnest(results);
END $$;

-- Moves one locked job. Returns 0, or ENOTFOUND if a worker has just reserved it, which the lock
-- does not prevent. The job's available_at is lowered to latest_at, unless that is NULL.
CREATE OR REPLACE FUNCTION @.set_queue(
    job_seq bigint, job_state int, source text, target text, latest_at bigint, now_ms bigint
) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    moved record;
BEGIN
    IF job_state <> {DEAD} AND @.remove_entries(job_seq) = '{}' THEN
        RETURN {ENOTFOUND};
    END IF;

    -- An admitted job frees its slot in the source, where a round can then admit another.
    IF @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE}) THEN
        PERFORM @.notify_queue(source, now_ms, now_ms);
    END IF;

    -- Move the job, and undo what the source's limits have done to it.
    UPDATE @.job AS j
    SET
        queue = target,
        -- Remove the lane's suffix and the default group.
        group_name = nullif({group_without_suffix}, decode('01', 'hex')),
        available_at = least(j.available_at, latest_at),
        admission = 0,
        -- The rank before admission.
        rank = j.rank | 1,
        rescued = false
    WHERE j.seq = job_seq
    RETURNING j.rank, j.available_at, length(j.body) AS size, j.group_name, j.has_attachments
    INTO moved;

    IF moved.has_attachments THEN
        UPDATE @.attachment AS attachment
        SET queue = target
        WHERE attachment.queue = source
            AND attachment.seq = job_seq;
    END IF;
    IF job_state <> {DEAD} THEN
        PERFORM @.add_entry(job_seq, target, moved.rank, moved.available_at, moved.size, now_ms,
            needs_admission => moved.group_name IS NOT NULL);
    END IF;
    RETURN 0;
END $$;

-- SPDX-License-Identifier: MIT
--
-- Moving jobs to another queue (jobq_queue_change in driver/interface.h).
--
-- {ENTRY_POINT} sets the search path and planner options of a function that clients call. A {LIVE}
-- job is neither done nor dead.

-- Changes the queue of a locked job, unless a worker has just reserved it, which needs no lock on
-- the job. Returns the job's result. `latest_at` is NULL to keep its available_at.
CREATE OR REPLACE FUNCTION @.set_queue(
    job_seq bigint, job_state int, source text, target text, latest_at bigint, now_ms bigint
) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    job record;
BEGIN
    IF job_state <> {DEAD} AND @.remove_entries(job_seq) = '{}' THEN
        RETURN {ENOTFOUND};
    END IF;
    PERFORM @.notify_queue(source, now_ms, now_ms)
    WHERE @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE});
    -- Byte 1 is the internal group in which jobs without a group wait for a limit.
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
    PERFORM @.add_entry(
        job_seq, target, job.rank, job.available_at, job.size, now_ms, job.group_name IS NOT NULL)
    WHERE job_state <> {DEAD};
    RETURN 0;
END $$;

-- Returns one result per id.
CREATE OR REPLACE FUNCTION @.change_queue(
    source text, target text, dead boolean, dry_run boolean, ids text[], fences bigint[],
    times bigint[]
) RETURNS SETOF int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    -- An application's transaction can lock a reserved job for long, so those are not waited for.
    seqs bigint[] := ARRAY(SELECT (SELECT j.seq FROM @.job j WHERE j.id = u.id
        AND NOT EXISTS (SELECT FROM @.reserved r WHERE r.seq = j.seq OFFSET 0) FOR UPDATE)
        FROM unnest(ids) u(id));
    now_ms bigint := @.now_ms();
    results int[] := array_fill({ENOTFOUND}, ARRAY[cardinality(ids)]);
    size_change bigint := 0;
    latest_at bigint;
    job record;
BEGIN
    FOR job IN SELECT u.i, j.seq, j.unique_key, j.admission, j.reason, {unreserved_state} AS state,
        CASE WHEN dead OR j.unique_key IS NULL OR j.predecessor = {KEY_RELEASED} THEN 0
            WHEN j.predecessor IS NOT NULL OR (SELECT s.predecessor = j.seq AND s.state = {LIVE}
                FROM @.job s WHERE s.seq = j.successor) THEN {EPENDING}
            WHEN EXISTS (
                SELECT FROM @.job o WHERE o.queue = target AND o.unique_key = j.unique_key
                    AND o.state = {LIVE} AND o.predecessor IS NULL OFFSET 0) THEN {EEXISTS}
            ELSE 0 END AS result
        FROM unnest(seqs) WITH ORDINALITY u(seq, i),
            LATERAL (SELECT * FROM @.job x WHERE x.seq = u.seq OFFSET 0) j
        WHERE j.queue = source AND j.state = CASE WHEN dead THEN {DEAD} ELSE {LIVE} END
            AND NOT (j.has_attachments AND coalesce(j.fence, 0) > fences[u.i])
    LOOP
        results[job.i] := job.result;
        CONTINUE WHEN job.result <> 0 OR dry_run;
        latest_at := CASE WHEN job.state = {BLOCKED} OR job.admission & {ADMISSION_ADMITTED} <> 0
            THEN times[job.i] END;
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
        IF results[job.i] = 0 AND job.reason <> {REASON_CANCELLED} THEN
            size_change := size_change + 1;
        END IF;
    END LOOP;
    PERFORM @.free_capacity(source, size_change), @.free_capacity(target, -size_change);
    IF size_change > 0 AND NOT dead THEN
        PERFORM @.merge_arrivals(target);
        -- The jobs may sort before the position at which the workers' scans start.
        PERFORM @.advance_scan_epoch(ARRAY[target]);
        PERFORM @.notify_queue(target, now_ms, now_ms, size_change);
    END IF;
    RETURN QUERY SELECT unnest(results);
END $$;

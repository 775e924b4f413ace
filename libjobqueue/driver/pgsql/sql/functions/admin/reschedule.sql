-- SPDX-License-Identifier: MIT
--
-- Gives waiting jobs another priority or due time.

-- Returns one result per id, as jobq_reschedule_params describes. A new_rank of -1 or a due_at of 0
-- keeps that value.
CREATE OR REPLACE FUNCTION @.reschedule(ids text[], new_rank bigint, due_at bigint)
RETURNS SETOF int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    seqs bigint[] := @.lock_unreserved_jobs(ids);
    results int[] := array_fill({ENOTFOUND}, ARRAY[cardinality(ids)]);
    changed_queues text[];
    candidate record;
BEGIN
    -- `i` is the position in `ids`. Jobs that this query leaves out keep the result ENOTFOUND.
    FOR candidate IN
        SELECT
            given.i,
            j.seq,
            j.queue,
            CASE
                WHEN @.is_successor(j.predecessor) THEN {EEXISTS}
                WHEN j.admission & {ADMISSION_ORDERED} <> 0 THEN {EPENDING}
                -- It is blocked ahead of the rest of its group.
                WHEN (
                    SELECT true
                    FROM @.blocked AS entry
                    WHERE (entry.queue, entry.group_name, entry.place, entry.available_at, entry.seq)
                        = (j.queue, j.group_name, j.rank - {RANKS}, j.available_at, j.seq)
                ) THEN {EPENDING}
                WHEN due_at <> 0 AND j.awaited IS NOT NULL THEN {EINVAL}
                ELSE 0
            END AS result
        FROM unnest(seqs) WITH ORDINALITY AS given(seq, i),
            LATERAL (SELECT * FROM @.job AS job WHERE job.seq = given.seq OFFSET 0) AS j
        WHERE j.state = {LIVE}
    LOOP
        IF candidate.result <> 0 THEN
            results[candidate.i] := candidate.result;
        -- The job's lock does not keep a worker from reserving it, but removing its entry does.
        ELSIF (@.remove_waiting_entries(ARRAY[candidate.seq])).removed <> '{}' THEN
            PERFORM @.reschedule_job(candidate.seq, new_rank, due_at);
            results[candidate.i] := 0;
            changed_queues := changed_queues || candidate.queue;
        END IF;
    END LOOP;

    -- A job that has kept its due time could lie before the marks of its new rank.
    PERFORM @.advance_scan_epoch(changed_queues);
    RETURN QUERY SELECT unnest(results);
END $$;

-- Changes a locked job whose entry the caller has removed, and gives it a new entry.
CREATE OR REPLACE FUNCTION @.reschedule_job(job_seq bigint, new_rank bigint, due_at bigint)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
    has_ended_admission boolean := @.journal_changes(ARRAY[job_seq], {JOB_EVENT_NONE});
    changed record;
BEGIN
    UPDATE @.job AS j
    SET
        rank = CASE WHEN new_rank < 0 THEN @.unadmitted_rank(j.rank) ELSE new_rank END,
        available_at = CASE
            WHEN due_at > now_ms THEN due_at
            -- An admission has moved the due time from available_at to due_since.
            WHEN j.admission & {ADMISSION_ADMITTED} <> 0 AND j.due_since > 0 THEN j.due_since
            WHEN due_at = 0 THEN j.available_at
            ELSE least(j.available_at, now_ms)
        END,
        due_since = CASE WHEN due_at <= now_ms THEN j.due_since END,
        admission = 0,
        rescued = false
    WHERE j.seq = job_seq
    RETURNING j.queue, j.rank, j.available_at, length(j.body) AS size, j.group_name INTO changed;

    PERFORM @.add_entry(job_seq, changed.queue, changed.rank, changed.available_at, changed.size,
        now_ms, needs_admission => changed.group_name IS NOT NULL);
    -- The end of an admission needs a round at once, even if the job is now delayed.
    PERFORM @.notify_queue(changed.queue,
        CASE WHEN has_ended_admission THEN now_ms ELSE changed.available_at END, now_ms);
END $$;

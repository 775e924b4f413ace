-- SPDX-License-Identifier: MIT
--
-- Cancels jobs by id. For example, cancelling A, B and C does this:
--
--   job  state     effect                                                      result
--   A    delayed   its entry is deleted, and it becomes dead                   0
--   B    reserved  job.cancel gets a request, as only its worker can stop it   STILL_RESERVED
--   C    done      none                                                        ENOTFOUND

-- Returns one result per id. Unknown and skipped jobs give ENOTFOUND.
-- jobq_cancel_params describes the options.
CREATE OR REPLACE FUNCTION @.cancel(
    ids text[],
    -- For reserved jobs: a CANCEL_* value.
    request bigint,
    dead_reason bigint, history_entry bytea,
    -- See push_failure_hooks().
    hook_numbers bigint[], hook_strings bytea[],
    -- For each id, how long the dead job is retained.
    keeps_ms bigint[],
    deletes boolean,
    skip_locked boolean,
    only_reserved boolean,
    withdraws boolean,
    skip_with_attachments boolean
) RETURNS SETOF int LANGUAGE plpgsql {ENTRY_POINT} AS $$
DECLARE
    -- The job of each id, or NULL if it is missing or skipped.
    seqs bigint[];
    -- Two arrays of seqs: `removed` has the waiting jobs, whose entries are deleted below, and
    -- `reserved` has the others.
    jobs record;
BEGIN
    -- Lock the jobs. A worker that is acknowledging one waits, and then sees the request.
    seqs := ARRAY(
        SELECT CASE
            WHEN skip_locked
                THEN (
                    SELECT job.seq
                    FROM @.job AS job
                    WHERE job.id = given.id
                        AND job.state = {LIVE}
                        AND NOT (skip_with_attachments AND job.has_attachments)
                    FOR NO KEY UPDATE SKIP LOCKED
                )
            ELSE (
                SELECT job.seq
                FROM @.job AS job
                WHERE job.id = given.id
                    AND job.state = {LIVE}
                    AND NOT (skip_with_attachments AND job.has_attachments)
                FOR NO KEY UPDATE
            )
        END
        FROM unnest(ids) AS given(id)
    );

    IF only_reserved THEN
        -- Replace the waiting jobs by NULL, as if they had not been found.
        seqs := ARRAY(
            SELECT (
                SELECT reservation.seq
                FROM @.reserved AS reservation
                WHERE reservation.seq = given.seq
            )
            FROM unnest(seqs) AS given(seq)
        );
        SELECT '{}'::bigint[] AS removed, array_remove(seqs, NULL) AS reserved INTO jobs;
    ELSE
        jobs := @.remove_waiting_entries(array_remove(seqs, NULL));
    END IF;

    PERFORM @.cancel_waiting(seqs, jobs.removed, deletes, keeps_ms, dead_reason, history_entry,
        hook_numbers, hook_strings);

    IF withdraws THEN
        UPDATE @.job AS job SET cancel = NULL WHERE job.seq = ANY (jobs.reserved);
    ELSIF request > 0 AND jobs.reserved <> '{}' THEN
        UPDATE @.job AS job
        SET cancel = greatest(job.cancel, request)
        WHERE job.seq = ANY (jobs.reserved);
        PERFORM @.notify_control(is_restart => false);
    END IF;

    -- A job may be missing because this client has just cancelled it, lost the connection and
    -- repeated the call. A failover could still undo the first cancel, so wait until the
    -- synchronous standbys have it before reporting the job as gone.
    IF array_position(seqs, NULL) IS NOT NULL THEN
        PERFORM @.await_standbys();
    END IF;
    RETURN QUERY
    SELECT CASE
        WHEN given.seq IS NULL THEN {ENOTFOUND}
        WHEN given.seq = ANY (jobs.reserved) THEN {STILL_RESERVED}
        ELSE 0
    END
    FROM unnest(seqs) AS given(seq);
END $$;

-- Deletes the jobs in `waiting`, or makes them dead. In the example, `waiting` is [A] and `seqs` is
-- [A, B, NULL]. The latter is needed because keeps_ms and the hooks refer to its positions.
CREATE OR REPLACE FUNCTION @.cancel_waiting(
    seqs bigint[], waiting bigint[], deletes boolean, keeps_ms bigint[], dead_reason bigint,
    history_entry bytea, hook_numbers bigint[], hook_strings bytea[]
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    part record;
    -- The positions in `seqs` of the jobs that became dead.
    positions int[];
    successors bigint[];
BEGIN
    -- Handle the jobs of one queue and retention period at a time.
    FOR part IN
        SELECT
            job.queue,
            CASE WHEN NOT deletes THEN given.keep_ms END AS keep_ms,
            array_agg(given.seq) AS seqs,
            array_agg(given.i::int) AS positions,
            array_agg(job.successor) FILTER (WHERE job.successor IS NOT NULL) AS successors
        FROM unnest(seqs, keeps_ms) WITH ORDINALITY AS given(seq, keep_ms, i),
            LATERAL (SELECT * FROM @.job AS job WHERE job.seq = given.seq OFFSET 0) AS job
        WHERE given.seq = ANY (waiting)
        -- The queue and keep_ms.
        GROUP BY 1, 2
    LOOP
        IF deletes THEN
            PERFORM @.discard_jobs(part.queue, part.seqs, {JOB_EVENT_CLEARED});
        ELSE
            PERFORM @.mark_cancelled(
                part.queue, part.seqs, dead_reason, history_entry, part.keep_ms);
            positions := positions || part.positions;
            successors := successors || part.successors;
        END IF;
    END LOOP;
    -- Pass the unique keys on only now, because the loop may have cancelled a successor too.
    IF successors IS NOT NULL THEN
        PERFORM @.promote_successors(waiting, successors, @.now_ms());
    END IF;
    PERFORM @.push_failure_hooks(positions, hook_numbers, hook_strings);
END $$;

-- Marks jobs of one queue as dead, after their entries have been removed. They are retained for
-- keep_ms (0: forever).
CREATE OR REPLACE FUNCTION @.mark_cancelled(
    queue_name text, seqs bigint[], dead_reason bigint, history_entry bytea, keep_ms bigint
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
    ids text[];
BEGIN
    -- Wake a worker for the round.
    IF @.journal_changes(seqs, {JOB_EVENT_DEAD}, dead_reason) THEN
        PERFORM @.notify_queue(queue_name, now_ms, now_ms);
    END IF;

    WITH updated AS (
        UPDATE @.job AS job
        SET
            state = {DEAD},
            reason = dead_reason,
            died_at = now_ms,
            rescued = false,
            admission = 0,
            cancel = NULL,
            keep_until = CASE WHEN keep_ms > 0 THEN now_ms + keep_ms END,
            has_detail = job.has_detail OR history_entry IS NOT NULL
        WHERE job.seq = ANY (seqs)
        RETURNING job.id
    )
    SELECT array_agg(updated.id)
    INTO ids
    FROM updated;
    PERFORM @.append_history(seqs, array_fill(history_entry, ARRAY[cardinality(seqs)]));
    -- A dead job with any other reason still occupies capacity.
    IF dead_reason = {REASON_CANCELLED} THEN
        PERFORM @.free_capacity(queue_name, cardinality(seqs));
    END IF;
    PERFORM @.notify_jobs_ended(ids, now_ms);
END $$;

-- SPDX-License-Identifier: MIT
--
-- Writers only insert, so they never wait for each other or for a round.

-- Writes a change entry for each job that needs one, and returns whether there was any. It reads
-- the old flags from the jobs' rows, so the caller must update those afterwards.
--
-- For example, when three jobs complete:
--
--   has flags  in a flow  entry
--   no         no         none
--   yes        no         the flags become 0, which frees the job's share of the limits
--   no         yes        JOB_EVENT_DONE with the id and result, so that the flow can continue
--
--   seqs                     the jobs' primary keys
--   job_event                what has happened to them, as a JOB_EVENT_* value
--   dead_reason              why they have failed; a request to cancel (job.cancel) overrides it
--   results                  the handler's result for each job
--   kept_flags, added_flags  the new flags are (old flags & kept_flags) | added_flags, but a job
--                            without flags gains none
CREATE OR REPLACE FUNCTION @.journal_changes(
    seqs bigint[], job_event int, dead_reason bigint DEFAULT 0, results bytea[] DEFAULT NULL,
    kept_flags int DEFAULT 0, added_flags int DEFAULT 0
) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO @.journal (
        queue, kind, group_name, old_admission, new_admission, event, reason, id, header, data
    )
    SELECT
        change.queue,
        {JOURNAL_CHANGE} AS kind,
        change.group_name,
        change.admission AS old_admission,
        change.new_admission,
        CASE WHEN change.has_event THEN job_event END AS event,
        CASE WHEN change.has_event THEN change.reason END AS reason,
        CASE WHEN change.has_event THEN change.id END AS id,
        CASE WHEN change.has_event THEN change.header END AS header,
        CASE WHEN change.has_event THEN given.result END AS data
    FROM unnest(seqs, results) AS given(seq, result),
        LATERAL (
            SELECT
                job.queue,
                job.group_name,
                job.admission,
                job.id,
                job.header,
                CASE
                    WHEN job_event = {JOB_EVENT_DEAD} AND job.cancel > 0 THEN {REASON_CANCELLED}
                    ELSE dead_reason
                END AS reason,
                job.journaled AND job_event <> {JOB_EVENT_NONE} AS has_event,
                CASE
                    WHEN job.admission = 0 THEN 0
                    ELSE (job.admission & kept_flags) | added_flags
                END AS new_admission
            FROM @.job AS job
            WHERE job.seq = given.seq
            OFFSET 0
        ) AS change
    WHERE change.has_event
        OR change.admission <> change.new_admission;
    RETURN FOUND;
END $$;

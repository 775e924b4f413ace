-- SPDX-License-Identifier: MIT
--
-- Reports what has happened to jobs by inserting entries into the table `journal`. A worker later
-- reads them, to update concurrency limits and to advance flows (chains, batches and graphs of
-- jobs). Writers only insert, so they never wait for each other or for that worker.
--
-- Two kinds of job need an entry:
-- - A job that counts against a limit. It has flags in job.admission, and each change of these
--   flags is reported.
-- - A member of a flow. It has job.journaled set, and each event, such as its completion, is
--   reported.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Writes a change entry for each job that needs one, and returns whether there was any. It reads
-- the old flags from the jobs' rows, so the caller must update those afterwards.
--
-- For example, when a job completes, its flags become 0, which frees its share of the limits. If it
-- is in a flow, the entry also has the event and the result, so that the flow can continue. A job
-- with neither flags nor a flow needs no entry.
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
    INSERT INTO @.journal
        (queue, kind, group_name, old_admission, new_admission, event, reason, id, header, data)
    SELECT j.queue, {JOURNAL_CHANGE}, j.group_name, j.admission, j.new_admission,
        CASE WHEN j.has_event THEN job_event END, CASE WHEN j.has_event THEN j.reason END,
        CASE WHEN j.has_event THEN j.id END, CASE WHEN j.has_event THEN j.header END,
        CASE WHEN j.has_event THEN u.result END
    FROM unnest(seqs, results) u(seq, result), LATERAL (
        SELECT x.queue, x.group_name, x.admission, x.id, x.header,
            CASE WHEN job_event = {JOB_EVENT_DEAD} AND x.cancel > 0 THEN {REASON_CANCELLED}
                ELSE dead_reason END AS reason,
            x.journaled AND job_event <> {JOB_EVENT_NONE} AS has_event,
            CASE WHEN x.admission = 0 THEN 0 ELSE (x.admission & kept_flags) | added_flags END
                AS new_admission
        -- `OFFSET 0` keeps the planner from turning the subquery into a join, so it stays one index
        -- lookup per row.
        FROM @.job x WHERE x.seq = u.seq OFFSET 0) j
    WHERE j.has_event OR j.admission <> j.new_admission;
    RETURN FOUND;
END $$;

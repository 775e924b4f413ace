-- SPDX-License-Identifier: MIT
--
-- Makes jobs wait for a concurrency or rate limit.
--
-- A job that has a group, such as a customer, waits in the table `blocked` until the group's limits
-- let it run. It is then "admitted": it becomes ready, and the flags in job.admission record that
-- it counts against the limits (admit.sql).
--
-- The code that applies the limits learns of new jobs from an "arrival", a row in the table
-- `journal` that says, for example, "5 more jobs of customer 42 are blocked".
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- Inserts jobs into the table `blocked`, and writes an arrival for each of their groups. The caller
-- has locked or inserted the jobs' rows, and has removed them from the table of their old state.
--
-- A group's jobs are admitted in the order of (place, available_at, seq), where `place` is normally
-- the job's rank. A job that was admitted before has already waited for its turn, so it goes to the
-- front. It also loses its admission flags, since it no longer counts against the limits.
CREATE OR REPLACE FUNCTION @.block_jobs(seqs bigint[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
    admitted bigint[];
BEGIN
    -- If the clock has been set back, raise the jobs' times so that they do not overtake those that
    -- were blocked earlier. In a serializable transaction this is skipped, because the read would
    -- make concurrent pushes fail.
    IF current_setting('transaction_isolation') <> 'serializable' THEN
        UPDATE @.job j SET available_at = @.future_of_group(j.queue, j.group_name, j.rank, now_ms)
        WHERE j.seq = ANY (seqs)
            AND j.available_at < @.future_of_group(j.queue, j.group_name, j.rank, now_ms);
    END IF;
    WITH jobs AS MATERIALIZED (
        SELECT j.queue, j.group_name, j.rank, j.available_at, j.seq, j.admission
        FROM @.job j WHERE j.seq = ANY (seqs)
    ), entries AS (
        INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
        -- Subtracting RANKS gives a negative place, which sorts before every rank.
        SELECT j.queue, j.group_name, j.rank - CASE WHEN j.admission = 0 THEN 0 ELSE {RANKS} END,
            j.available_at, j.seq
        FROM jobs j ON CONFLICT DO NOTHING
    ), arrivals AS (
        INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
        SELECT j.queue, {JOURNAL_ARRIVAL}, true, j.group_name, count(*), min(j.available_at)
        FROM jobs j GROUP BY j.queue, j.group_name
    )
    SELECT array_agg(j.seq) INTO admitted FROM jobs j WHERE j.admission <> 0;
    IF admitted IS NOT NULL THEN
        PERFORM @.journal_changes(admitted, {JOB_EVENT_NONE});
        UPDATE @.job j SET admission = 0 WHERE j.seq = ANY (admitted);
    END IF;
END $$;

-- Detects that the server's clock has been set back. Suppose that a job was blocked at 10:05, and
-- the clock now says 10:00. A new job of the same group and rank (priority) would overtake it. This
-- function then returns 10:05, the latest time of such jobs. Normally it returns NULL.
CREATE OR REPLACE FUNCTION @.future_of_group(
    queue_name text, job_group bytea, job_rank smallint, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT e.available_at FROM @.blocked e
        WHERE e.queue = queue_name AND e.group_name = job_group AND e.place = job_rank
            AND e.available_at > now_ms
        ORDER BY e.available_at DESC LIMIT 1);
END $$;

-- Replaces the arrivals that this transaction has written for a queue by one per group, so that
-- there are fewer to read.
CREATE OR REPLACE FUNCTION @.merge_arrivals(queue_name text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    WITH merged AS (
        DELETE FROM @.journal e WHERE e.queue = queue_name AND e.is_arrival = true
            AND e.txid = txid_current()
        RETURNING e.group_name, e.job_count, e.first_available_at)
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT queue_name, {JOURNAL_ARRIVAL}, true, m.group_name, sum(m.job_count),
        min(m.first_available_at)
    FROM merged m GROUP BY m.group_name;
END $$;

-- SPDX-License-Identifier: MIT
--
-- Blocks jobs, and reports their arrivals.

-- Inserts jobs into the table `blocked`, and writes an arrival for each of their groups. The caller
-- has locked or inserted the jobs' rows, and has removed them from the table of their old state.
--
-- A group's jobs are admitted in the order of (place, available_at, seq), where `place` is normally
-- the job's rank. A job that was admitted before has already waited for its turn, so it goes to the
-- front.
CREATE OR REPLACE FUNCTION @.block_jobs(seqs bigint[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    now_ms bigint := @.now_ms();
    previously_admitted bigint[];
BEGIN
    -- If the clock has been set back, raise the jobs' times so that they do not overtake those that
    -- were blocked earlier. In a serializable transaction this is skipped, because the read would
    -- make concurrent pushes fail.
    IF current_setting('transaction_isolation') <> 'serializable' THEN
        UPDATE @.job AS job
        SET available_at = @.latest_future_time(job.queue, job.group_name, job.rank, now_ms)
        WHERE job.seq = ANY (seqs)
            AND job.available_at
                < @.latest_future_time(job.queue, job.group_name, job.rank, now_ms);
    END IF;

    WITH jobs AS MATERIALIZED (
        SELECT job.queue, job.group_name, job.rank, job.available_at, job.seq, job.admission
        FROM @.job AS job
        WHERE job.seq = ANY (seqs)
    ), entries AS (
        INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
        SELECT
            jobs.queue,
            jobs.group_name,
            CASE
                WHEN jobs.admission = 0 THEN jobs.rank
                -- A negative place sorts before every rank.
                ELSE jobs.rank - {RANKS}
            END AS place,
            jobs.available_at,
            jobs.seq
        FROM jobs
        ON CONFLICT DO NOTHING
    ), arrivals AS (
        INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
        SELECT
            jobs.queue,
            {JOURNAL_ARRIVAL} AS kind,
            true AS is_arrival,
            jobs.group_name,
            count(*) AS job_count,
            min(jobs.available_at) AS first_available_at
        FROM jobs
        GROUP BY jobs.queue, jobs.group_name
    )
    SELECT array_agg(jobs.seq)
    INTO previously_admitted
    FROM jobs
    WHERE jobs.admission <> 0;

    -- Report that these jobs no longer count against the limits, although they have not ended.
    IF previously_admitted IS NOT NULL THEN
        PERFORM @.journal_changes(previously_admitted, {JOB_EVENT_NONE});
        UPDATE @.job AS job SET admission = 0 WHERE job.seq = ANY (previously_admitted);
    END IF;
END $$;

-- Detects that the server's clock has been set back. Suppose that a job was blocked at 10:05, and
-- the clock now says 10:00. A new job of the same group and rank would overtake it. This function
-- then returns 10:05, the latest time of such jobs. Normally it returns NULL.
CREATE OR REPLACE FUNCTION @.latest_future_time(
    queue_name text, job_group bytea, job_rank smallint, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (
        SELECT blocked.available_at
        FROM @.blocked AS blocked
        WHERE blocked.queue = queue_name
            AND blocked.group_name = job_group
            AND blocked.place = job_rank
            AND blocked.available_at > now_ms
        ORDER BY blocked.available_at DESC
        LIMIT 1
    );
END $$;

-- Replaces the arrivals that this transaction has written for a queue by one per group, so that
-- there are fewer to read.
CREATE OR REPLACE FUNCTION @.merge_arrivals(queue_name text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    WITH merged AS (
        DELETE FROM @.journal AS journal
        WHERE journal.queue = queue_name
            AND journal.is_arrival = true
            AND journal.txid = txid_current()
        RETURNING journal.group_name, journal.job_count, journal.first_available_at
    )
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT
        queue_name AS queue,
        {JOURNAL_ARRIVAL} AS kind,
        true AS is_arrival,
        merged.group_name,
        sum(merged.job_count) AS job_count,
        min(merged.first_available_at) AS first_available_at
    FROM merged
    GROUP BY merged.group_name;
END $$;

-- SPDX-License-Identifier: MIT
--
-- Moves jobs into and out of the table `blocked`.

-- ---- blocking ---------------------------------------------------------------------------------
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
    -- were blocked earlier.
    IF {may_read_blocked} THEN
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

-- queries/common.sql describes the result.
CREATE OR REPLACE FUNCTION @.latest_future_time(
    queue_name text, job_group bytea, job_rank smallint, now_ms bigint
) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN {latest_future_time};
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

-- ---- admitting ----------------------------------------------------------------------------------

-- admit() skips a job that another transaction has locked, because waiting would stop all groups of
-- the queue. The resulting shortfall makes the coordinator forget a job that still exists, so
-- recount_blocked() later reports the group's jobs again.

-- Admits the first jobs of several groups. The arrays have the fields of one jobq_admission per
-- group.
--
-- recount_groups returns the groups that need recount_blocked(). For example:
--
--   group  wanted  blocked jobs     admitted  missing  needs a recount
--   a      2       11, 12, 13       11, 12    0        no
--   b      2       21               21        1        no
--   c      2       31, 32 (locked)  31        1        yes
CREATE OR REPLACE FUNCTION @.admit(
    queue_name text, group_names bytea[], counts bigint[], marks bigint[],
    admissions bigint[], OUT admitted_count bigint, OUT recount_groups bytea[]
) LANGUAGE plpgsql AS $$
DECLARE
    -- The time becomes the jobs' position in `ready`. One that was read before waiting for the
    -- queue's lock could lie before the marks.
    now_ms bigint := @.now_ms();
    batch record;
BEGIN
    admitted_count := 0;
    -- Take the jobs out of `blocked`, and collect them in one batch for each value of the flags.
    FOR batch IN
        -- One row for each group: the jobs that could be locked, and how many are missing.
        WITH chosen AS MATERIALIZED (
            SELECT request.*, head.seqs, head.row_ids, request.wanted - head.job_count AS missing
            FROM
                unnest(group_names, counts, marks, admissions)
                    AS request(group_name, wanted, mark, flags),
                LATERAL (
                    SELECT
                        array_agg(locked.seq) AS seqs,
                        array_agg(locked.row_id) AS row_ids,
                        count(*) AS job_count
                    FROM (
                        -- A group that must run in order looks no further than its first `wanted`
                        -- jobs. Any other group scans on past locked jobs.
                        SELECT waiting.*
                        FROM @.scan_blocked(
                            queue_name,
                            request.group_name,
                            max_rows => CASE
                                WHEN request.flags & {ADMISSION_ORDERED} <> 0 THEN request.wanted
                            END
                        ) AS waiting
                        -- To avoid deadlocks, lock the job's row before its row in `blocked`. The
                        -- conditions reject a job that was cancelled or replaced in the meantime.
                        WHERE
                            EXISTS (
                                SELECT FROM @.job AS job
                                WHERE job.seq = waiting.seq
                                    AND job.state = {LIVE}
                                    AND job.available_at = waiting.available_at
                                FOR NO KEY UPDATE SKIP LOCKED
                            )
                            AND EXISTS (
                                SELECT FROM @.blocked AS blocked
                                WHERE blocked.ctid = waiting.row_id
                                FOR UPDATE SKIP LOCKED
                            )
                        LIMIT request.wanted
                    ) AS locked
                ) AS head
        ), deleted AS (
            DELETE FROM @.blocked AS blocked
            WHERE blocked.ctid = ANY (ARRAY(SELECT unnest(chosen.row_ids) FROM chosen))
        ), shortfalls AS (
            INSERT INTO @.journal (queue, kind, group_name, job_count, mark, old_admission)
            SELECT
                queue_name AS queue,
                {JOURNAL_SHORTFALL} AS kind,
                chosen.group_name,
                chosen.missing AS job_count,
                chosen.mark,
                chosen.flags AS old_admission
            FROM chosen
            WHERE chosen.missing > 0
        )
        SELECT
            outcome.flags,
            array_remove(array_agg(admitted.seq), NULL) AS seqs,
            array_agg(outcome.group_name) FILTER (WHERE outcome.has_skipped_jobs)
                AS groups_to_recount
        FROM (
            -- This statement still sees the rows that it deletes. If a group with a shortfall has
            -- more rows than were chosen, some were skipped.
            SELECT
                chosen.*,
                chosen.missing > 0
                    AND EXISTS (
                        SELECT FROM @.scan_blocked(queue_name, chosen.group_name, max_rows => NULL)
                        OFFSET chosen.wanted - chosen.missing
                    ) AS has_skipped_jobs
            FROM chosen
            OFFSET 0
        ) AS outcome
        LEFT JOIN unnest(outcome.seqs) AS admitted(seq) ON true
        GROUP BY outcome.flags
    LOOP
        -- Make the jobs ready, with the even rank of their priority.
        WITH updated AS (
            UPDATE @.job AS job
            SET
                admission = batch.flags,
                rank = job.rank & ~1,
                due_since = coalesce(nullif(job.due_since, 0), job.available_at),
                available_at = now_ms
            WHERE job.seq = ANY (batch.seqs)
            RETURNING
                job.queue,
                job.rank,
                job.available_at,
                job.seq,
                coalesce(length(job.body), 0) AS size
        )
        INSERT INTO @.ready (queue, rank, available_at, seq, size)
        SELECT *
        FROM updated
        ON CONFLICT DO NOTHING;
        admitted_count := admitted_count + cardinality(batch.seqs);
        recount_groups := recount_groups || batch.groups_to_recount;
    END LOOP;
END $$;

-- Writes an arrival for all blocked jobs of a group. First deletes the rows of `blocked` whose job
-- was deleted or changed manually, because admit() could never lock those jobs.
CREATE OR REPLACE FUNCTION @.recount_blocked(queue_name text, job_group bytea) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    -- Only the first rows can be in the way, and checking all of them would take too long.
    DELETE FROM @.blocked AS blocked
    WHERE blocked.ctid = ANY (ARRAY(
        SELECT waiting.row_id
        FROM @.scan_blocked(queue_name, job_group, max_rows => 1000) AS waiting
        WHERE (
            SELECT job.state = {LIVE} AND job.available_at = waiting.available_at
            FROM @.job AS job
            WHERE job.seq = waiting.seq
        ) IS NOT TRUE
    ));
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count)
    SELECT
        queue_name AS queue,
        {JOURNAL_ARRIVAL} AS kind,
        true AS is_arrival,
        job_group AS group_name,
        count(*) AS job_count
    FROM @.blocked AS blocked
    WHERE blocked.queue = queue_name
        AND blocked.group_name = job_group
    HAVING count(*) > 0;
END $$;

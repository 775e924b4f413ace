-- SPDX-License-Identifier: MIT
--
-- When exports are paused, two of priority 0 move like this:
--
--           before the move                 after it
--   job 7   blocked, lane acme, rank 19     blocked, acme's export lane, rank 19
--   job 8   ready,   lane acme, rank 18     blocked, acme's export lane, rank 19

-- Moves blocked jobs to other lanes, and blocks admitted jobs again. Each array has one element per
-- job:
--
--   seqs                              its primary key
--   old_lanes, old_times, old_flags   its lane, available_at and admission flags, from peek()
--   lanes, times, flags               the new values of these three
--   go_first                          1 to put it at the front of its lane, or else 0
--
-- A job is skipped if it is locked or is no longer where peek() found it, for example because a
-- worker has reserved it. The caller must have the queue's lock.
--
-- A moved job may land in a gap, so call shrink_blocked_gaps() before admitting jobs.
CREATE OR REPLACE FUNCTION @.move_jobs(
    queue_name text, seqs bigint[], old_lanes bytea[], old_times bigint[], old_flags bigint[],
    lanes bytea[], times bigint[], flags bigint[], go_first bigint[]
) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    moved bigint[];
    were_ready bigint[];
BEGIN
    -- Earlier moves may have left many deleted rows in the old lanes. Record those as gaps.
    PERFORM @.find_blocked_gaps(queue_name, ARRAY(SELECT DISTINCT unnest(old_lanes)));

    -- 1. Delete the old entries. To avoid deadlocks, all functions lock a job before its entry.
    -- DELETE has no SKIP LOCKED, so subqueries lock the entries and return their addresses (ctid).
    WITH locked_jobs AS MATERIALIZED (
        SELECT expected.*, job.rank, expected.flags & {ADMISSION_ADMITTED} <> 0 AS was_ready
        FROM
            unnest(seqs, old_lanes, old_times, old_flags)
                AS expected(seq, lane, available_at, flags),
            LATERAL (
                SELECT job.rank
                FROM @.job AS job
                WHERE job.seq = expected.seq
                    AND job.group_name = expected.lane
                    AND job.available_at = expected.available_at
                FOR NO KEY UPDATE SKIP LOCKED
            ) AS job
    ), from_ready AS (
        DELETE FROM @.ready AS ready
        WHERE ready.ctid = ANY (ARRAY(
            SELECT (
                SELECT candidate.ctid
                FROM @.ready AS candidate
                WHERE (candidate.queue, candidate.rank, candidate.available_at, candidate.seq)
                    = (queue_name, job.rank, job.available_at, job.seq)
                FOR UPDATE SKIP LOCKED
            )
            FROM locked_jobs AS job
            WHERE job.was_ready
        ))
        RETURNING ready.seq
    ), from_blocked AS (
        DELETE FROM @.blocked AS blocked
        WHERE blocked.ctid = ANY (ARRAY(
            SELECT (
                SELECT candidate.ctid
                FROM @.blocked AS candidate
                WHERE candidate.ctid = entry.row_id
                FOR UPDATE SKIP LOCKED
            )
            FROM locked_jobs AS job,
                @.blocked_entry(queue_name, job.lane, job.rank, job.available_at, job.seq) AS entry
            WHERE NOT job.was_ready
        ))
        RETURNING blocked.seq
    )
    SELECT
        ARRAY(TABLE from_ready) AS were_ready,
        ARRAY(TABLE from_ready) || ARRAY(TABLE from_blocked) AS moved
    INTO were_ready, moved;

    -- 2. Report that the jobs which were ready have lost their admission.
    IF were_ready <> '{}' THEN
        PERFORM @.journal_changes(were_ready, {JOB_EVENT_NONE});
    END IF;

    -- 3. Update the jobs, insert their new entries, and log how many arrived in each lane.
    WITH updated AS (
        UPDATE @.job AS job
        SET
            -- The job is no longer admitted: 18 becomes 19.
            rank = job.rank | 1,
            (group_name, available_at, admission) = (
                SELECT lanes[i], times[i], flags[i] FROM array_position(seqs, job.seq) AS i
            )
        WHERE job.seq = ANY (moved)
        RETURNING
            job.group_name,
            -- A lane is sorted by `place`. To go first, rank 19 gets the place -1.
            CASE
                WHEN go_first[array_position(seqs, job.seq)] = 1 THEN job.rank - {RANKS}
                ELSE job.rank
            END AS place,
            job.available_at,
            job.seq
    ), entries AS (
        INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
        SELECT
            queue_name AS queue,
            updated.group_name,
            updated.place,
            updated.available_at,
            updated.seq
        FROM updated
        ON CONFLICT DO NOTHING
    )
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT
        queue_name AS queue,
        {JOURNAL_ARRIVAL} AS kind,
        true AS is_arrival,
        updated.group_name,
        count(*) AS job_count,
        min(updated.available_at) AS first_available_at
    FROM updated
    GROUP BY updated.group_name;
END $$;

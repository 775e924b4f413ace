-- SPDX-License-Identifier: MIT
--
-- Scans lanes, and moves jobs between them.

-- ---- gaps ---------------------------------------------------------------------------------------

-- Jobs leave `blocked` from the front of their lane, and their rows stay in the index until vacuum
-- can remove them. A scan that was slow therefore records a gap in `blocked_gap`. For example:
--
-- 1. find_blocked_gaps() records that place 19 of a group has no job before (10:05, seq 700).
-- 2. scan_blocked() now seeks directly to that job.
-- 3. A transaction blocks a job that has been available since 10:02, which is inside the gap. It
--    must not lock shared rows, so it cannot change the gap. However, it writes an arrival with the
--    time 10:02.
-- 4. Before jobs are next taken, shrink_blocked_gaps() moves the end of the gap back to 10:02.
--
-- A group has at most one gap, and deleting it is always safe. Gaps are changed only under the
-- queue's lock.

-- Looks up the first blocked job of each group. If that was slow, records that the group's later
-- scans can start at that job.
CREATE OR REPLACE FUNCTION @.find_blocked_gaps(queue_name text, group_names bytea[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    retention_ms CONSTANT int := 600000;
    now_ms bigint := @.now_ms();
    started timestamptz := clock_timestamp();
BEGIN
    -- This scan only measures the time.
    PERFORM count(first_job.seq)
    FROM unnest(group_names) AS job_group,
        @.scan_blocked(queue_name, job_group, max_rows => 1) AS first_job;
    IF @.were_scans_slow(started, cardinality(group_names)) THEN
        DELETE FROM @.blocked_gap AS gap
        WHERE gap.queue = queue_name
            AND gap.expires_at <= now_ms;
        INSERT INTO @.blocked_gap (queue, group_name, place, available_at, seq, expires_at)
        SELECT
            queue_name AS queue,
            job_group AS group_name,
            first_job.place,
            first_job.available_at,
            first_job.seq,
            now_ms + retention_ms AS expires_at
        FROM unnest(group_names) AS job_group,
            @.scan_blocked(queue_name, job_group, max_rows => 1) AS first_job
        ON CONFLICT (queue, group_name) DO UPDATE
        SET
            place = excluded.place,
            available_at = excluded.available_at,
            seq = excluded.seq,
            expires_at = excluded.expires_at;
    END IF;
END $$;

-- Returns the first max_rows (NULL for all) rows of `blocked` of a group, in order.
--
-- A read-only caller cannot shrink the gap first. It passes the time of the group's earliest
-- arrival as arrived_at, and the gap is treated as ending before that time. The planner inlines
-- this function.
CREATE OR REPLACE FUNCTION @.scan_blocked(
    queue_name text, job_group bytea, max_rows bigint, arrived_at bigint DEFAULT NULL
) RETURNS TABLE (row_id tid, place smallint, available_at bigint, seq bigint)
LANGUAGE sql STABLE AS $$
    SELECT outside_gap.*
    FROM (SELECT) AS one_row
    -- Joining to one_row gives a row of NULLs if the group has no gap.
    LEFT JOIN LATERAL (
        SELECT gap.place, least(gap.available_at, arrived_at - 1) AS available_at, gap.seq
        FROM @.blocked_gap AS gap
        WHERE gap.queue = queue_name
            AND gap.group_name = job_group
        LIMIT 1
    ) AS gap ON true
    CROSS JOIN LATERAL (
        -- The rows before the gap, or all rows if there is none.
        (
            SELECT blocked.ctid, blocked.place, blocked.available_at, blocked.seq
            FROM @.blocked AS blocked
            WHERE blocked.queue = queue_name
                AND blocked.group_name = job_group
                AND blocked.place < coalesce(gap.place, {RANKS})
            ORDER BY blocked.place, blocked.available_at, blocked.seq
        )
        UNION ALL
        -- The rows after the gap.
        (
            SELECT blocked.ctid, blocked.place, blocked.available_at, blocked.seq
            FROM @.blocked AS blocked
            WHERE blocked.queue = queue_name
                AND blocked.group_name = job_group
                AND (blocked.place, blocked.available_at, blocked.seq)
                    >= (gap.place, gap.available_at, gap.seq)
            ORDER BY blocked.place, blocked.available_at, blocked.seq
        )
        OFFSET 0
    ) AS outside_gap
    LIMIT max_rows
$$;

-- Returns the earliest available_at of each group's arrivals. is_incomplete means that there were
-- too many arrivals to read. The planner inlines this function.
CREATE OR REPLACE FUNCTION @.earliest_arrivals(
    queue_name text, floor_txid bigint, pending_txids bigint[], max_arrivals int DEFAULT 2000
) RETURNS TABLE (group_name bytea, available_at bigint, is_incomplete boolean)
LANGUAGE sql STABLE AS $$
    SELECT
        arrival.group_name,
        min(arrival.first_available_at) AS available_at,
        -- The sum is the number of arrivals that were read, over all groups.
        sum(count(*)) OVER () >= max_arrivals AS is_incomplete
    FROM @.scan_journal(
        queue_name, arrivals => true, floor_txid => floor_txid, pending_txids => pending_txids,
        max_rows => max_arrivals
    ) AS arrival
    GROUP BY arrival.group_name
$$;

-- Shrinks each gap to end before the jobs that the arrivals report. kv_commit() calls this before
-- it deletes arrivals or takes jobs from `blocked`. If there are too many arrivals to read, all
-- gaps of the queue are deleted.
CREATE OR REPLACE FUNCTION @.shrink_blocked_gaps(state @.coordinator) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    arrival record;
BEGIN
    IF NOT EXISTS (SELECT FROM @.blocked_gap AS gap WHERE gap.queue = state.queue) THEN
        RETURN;
    END IF;

    -- Visit the groups that have an arrival at or before the end of their gap.
    FOR arrival IN
        SELECT earliest.*
        FROM @.earliest_arrivals(state.queue, state.floor_txid, state.pending_txids) AS earliest
        WHERE earliest.is_incomplete
            OR earliest.available_at <= (
                SELECT gap.available_at
                FROM @.blocked_gap AS gap
                WHERE gap.queue = state.queue
                    AND gap.group_name = earliest.group_name
            )
    LOOP
        IF arrival.is_incomplete THEN
            DELETE FROM @.blocked_gap AS gap WHERE gap.queue = state.queue;
            RETURN;
        END IF;
        UPDATE @.blocked_gap AS gap
        SET
            available_at = arrival.available_at,
            seq = 0
        WHERE gap.queue = state.queue
            AND gap.group_name = arrival.group_name;
    END LOOP;
END $$;

-- ---- peeking ------------------------------------------------------------------------------------

-- A lane is sorted by `place`, and then by age:
--
--   job  priority  blocked.place  ready.rank, once admitted
--   A    0         -1             18
--   B    7          5              4
--   C    0         19             18
--
-- ready.rank is 2 * (9 - priority), where 9 is TOP_PRIORITY. A blocked job's rank is 1 more, and is
-- normally its place. But A is a retry in a group that runs in order, and so "goes first": its
-- place is its rank minus RANKS (20).

-- Answers one of two questions:
--
-- 1. If lanes[1] is NULL: which admitted jobs are still ready, with a priority less than
--    below_priority? Returns up to limits[1], lowest priority first. While more urgent jobs keep
--    the workers busy, these use up their limits in vain, so the coordinator blocks them again.
-- 2. Otherwise: which jobs are next in each lane? Returns the first limits[i] jobs of each
--    lanes[i], with range_index = i - 1. For the lane above, a limit of 2 returns A and B.
--
-- jobq_peeked_job in driver/interface/admission.h describes the result's columns.
--
-- The function is STABLE so that all its statements read from one snapshot.
CREATE OR REPLACE FUNCTION @.peek(
    queue_name text, lanes bytea[], limits bigint[], below_priority bigint, with_bodies boolean
) RETURNS TABLE (
    range_index bigint, id text, name text, header bytea, lane bytea, admission smallint,
    was_attempted boolean, enqueued_at bigint, due_since bigint, goes_first boolean, rank int,
    available_at bigint, seq bigint, body bytea
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    arrival_lanes bytea[];
    arrival_times bigint[];
    ignores_gaps boolean;
BEGIN
    -- Question 1. A ready job without a lane is under no limit, and is left out.
    IF lanes[1] IS NULL THEN
        RETURN QUERY
        SELECT
            0::bigint AS range_index,
            peeked.*,
            false AS goes_first,
            entry.rank::int,
            entry.available_at,
            entry.seq,
            NULL::bytea AS body
        FROM generate_series(0, below_priority::int - 1) AS lower(priority),
            LATERAL (
                SELECT *
                FROM @.ready AS ready
                WHERE ready.queue = queue_name
                    AND ready.rank = 2 * ({TOP_PRIORITY} - lower.priority)
                ORDER BY ready.available_at, ready.seq
                OFFSET 0
            ) AS entry,
            @.peeked_job(entry.seq) AS peeked
        WHERE peeked.lane IS NOT NULL
        LIMIT limits[1];
        RETURN;
    END IF;

    -- Question 2. A lane's gap is out of date if a job has just been blocked inside it, so the scan
    -- may skip only up to the lane's earliest unprocessed arrival.
    IF EXISTS (SELECT FROM @.blocked_gap AS gap WHERE gap.queue = queue_name) THEN
        SELECT
            array_agg(arrival.group_name) AS arrival_lanes,
            array_agg(arrival.available_at) AS arrival_times,
            bool_or(arrival.is_incomplete) AS ignores_gaps
        INTO arrival_lanes, arrival_times, ignores_gaps
        FROM @.get_coordinator(queue_name) AS state,
            @.earliest_arrivals(queue_name, state.floor_txid, state.pending_txids) AS arrival;
    END IF;

    -- Scan each lane, and convert each `place` back to goes_first and a rank. If there were too
    -- many arrivals to read (ignores_gaps), the time 0 makes the scan skip nothing.
    RETURN QUERY
    SELECT request.ordinal - 1 AS range_index, head.*
    FROM unnest(lanes, limits) WITH ORDINALITY AS request(lane, max_jobs, ordinal),
        LATERAL (
            SELECT
                peeked.*,
                entry.place < 0 AS goes_first,
                CASE WHEN entry.place < 0 THEN entry.place + {RANKS} ELSE entry.place END AS rank,
                entry.available_at,
                entry.seq,
                CASE
                    WHEN with_bodies
                        THEN (SELECT job.body FROM @.job AS job WHERE job.seq = entry.seq)
                END AS body
            FROM
                @.scan_blocked(
                    queue_name,
                    request.lane,
                    max_rows => NULL,
                    arrived_at => CASE
                        WHEN ignores_gaps THEN 0
                        ELSE arrival_times[array_position(arrival_lanes, request.lane)]
                    END
                ) AS entry,
                @.peeked_job(entry.seq) AS peeked
            LIMIT request.max_jobs
        ) AS head;
END $$;

-- Returns the columns of a job that peek() needs, or no row if the job was deleted manually. The
-- planner inlines this function, and `OFFSET 0` keeps it one index lookup per job.
CREATE OR REPLACE FUNCTION @.peeked_job(job_seq bigint) RETURNS TABLE (
    id text, name text, header bytea, lane bytea, admission smallint, was_attempted boolean,
    enqueued_at bigint, due_since bigint
) LANGUAGE sql STABLE AS $$
    SELECT
        job.id,
        job.name,
        job.header,
        job.group_name AS lane,
        job.admission,
        greatest(job.failures, job.crashes, job.releases, job.suspensions) > 0 AS was_attempted,
        job.enqueued_at,
        job.due_since
    FROM @.job AS job
    WHERE job.seq = job_seq
    OFFSET 0
$$;

-- ---- moving -------------------------------------------------------------------------------------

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

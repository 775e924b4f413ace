-- SPDX-License-Identifier: MIT
--
-- Lets the coordinator, the code that applies concurrency and rate limits, look at waiting jobs
-- (peek) and move them between lanes.
--
-- A lane is the waiting line of those jobs of a group to which the same limits and pauses apply.
-- For example, if one job name is paused, a customer's jobs of that name move to a lane of their
-- own, so that they do not hold up the others. The column group_name holds the lane: the group's
-- name with an optional suffix.
--
-- A job waits in the table `blocked` until the coordinator admits it, which moves it to `ready` and
-- sets flags in job.admission. Both tables deliver the lowest sort key first. For example, a job
-- with the priority 7 (TOP_PRIORITY is 9, and RANKS is 20) has:
--
--   ready.rank       4   2 * (TOP_PRIORITY - priority), once it is admitted
--   blocked.place    5   its rank before it is admitted, which is 1 more and therefore odd
--   blocked.place  -15   that rank minus RANKS, if it must go first in its lane
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

-- ---- looking at waiting jobs --------------------------------------------------------------------

-- Returns the columns of a job that peek() needs, or no row if the job was deleted manually. The
-- planner inlines this function, and `OFFSET 0` keeps it one index lookup per job.
CREATE OR REPLACE FUNCTION @.peeked_job(job_seq bigint) RETURNS TABLE (
    id text, name text, header bytea, lane bytea, admission smallint, was_attempted boolean,
    enqueued_at bigint
) LANGUAGE sql STABLE AS $$
    SELECT j.id, j.name, j.header, j.group_name, j.admission,
        greatest(j.failures, j.crashes, j.releases, j.suspensions) > 0, j.enqueued_at
    FROM @.job j WHERE j.seq = job_seq OFFSET 0
$$;

-- Answers one of two questions:
--
-- 1. If lanes[1] is NULL: which admitted jobs are still ready, with a priority less than
--    below_priority? Returns up to limits[1], lowest priority first. The coordinator blocks such
--    jobs again while more urgent jobs keep the workers busy.
-- 2. Otherwise: which jobs are next in each lane? Returns the first limits[i] blocked jobs of each
--    lanes[i]. range_index says which lane a row belongs to, counting from 0.
--
-- The function is STABLE so that all its statements read from one snapshot.
CREATE OR REPLACE FUNCTION @.peek(
    queue_name text, lanes bytea[], limits bigint[], below_priority bigint, with_bodies boolean
) RETURNS TABLE (
    range_index bigint, id text, name text, header bytea, lane bytea, admission smallint,
    was_attempted boolean, enqueued_at bigint, goes_first boolean, rank int, available_at bigint,
    seq bigint, body bytea
) LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    arrival_lanes bytea[];
    arrival_times bigint[];
    ignores_gaps boolean;
BEGIN
    -- Question 1. range_index, goes_first and body do not apply, and are 0, false and NULL.
    IF lanes[1] IS NULL THEN
        RETURN QUERY SELECT 0::bigint, peeked.*, false, entry.rank::int,
            entry.available_at, entry.seq, NULL::bytea
        FROM generate_series(0, below_priority::int - 1) p(priority), LATERAL (
            SELECT * FROM @.ready x
            WHERE x.queue = queue_name AND x.rank = 2 * ({TOP_PRIORITY} - p.priority)
            ORDER BY x.available_at, x.seq OFFSET 0) entry, @.peeked_job(entry.seq) peeked
        WHERE peeked.lane IS NOT NULL LIMIT limits[1];
        RETURN;
    END IF;

    -- Question 2. Jobs that leave a lane leave deleted rows at its start. To stay fast,
    -- scan_blocked() skips a recorded run of such rows, a "gap" (blocked_gaps.sql).
    --
    -- Suppose that a gap ends at 10:05, and a job available since 10:02 has just been blocked.
    -- Skipping the whole gap would miss that job. But whoever blocks a job also writes its lane and
    -- time, an "arrival", to the table `journal`. So find the earliest unprocessed arrival of each
    -- lane, and skip only up to that time. The two txid columns say where the unprocessed rows
    -- start.
    IF EXISTS (SELECT FROM @.blocked_gap x WHERE x.queue = queue_name) THEN
        SELECT array_agg(a.group_name), array_agg(a.available_at), bool_or(a.is_incomplete)
        INTO arrival_lanes, arrival_times, ignores_gaps
        FROM @.get_coordinator(queue_name) c,
            @.earliest_arrivals(queue_name, c.floor_txid, c.pending_txids) a;
    END IF;

    -- Scan each lane, and convert each `place` back to goes_first and a rank. If there were too
    -- many arrivals to read (ignores_gaps), the time 0 makes the scan skip nothing.
    RETURN QUERY SELECT request.ordinal - 1, head.*
    FROM unnest(lanes, limits) WITH ORDINALITY request(lane, max_jobs, ordinal), LATERAL (
        SELECT peeked.*, entry.place < 0 AS goes_first, (entry.place + {RANKS}) % {RANKS} AS rank,
            entry.available_at, entry.seq,
            CASE WHEN with_bodies THEN (SELECT x.body FROM @.job x WHERE x.seq = entry.seq) END
        FROM @.scan_blocked(queue_name, request.lane, NULL, CASE WHEN ignores_gaps THEN 0
                ELSE arrival_times[array_position(arrival_lanes, request.lane)] END) entry,
            @.peeked_job(entry.seq) peeked
        LIMIT request.max_jobs) head;
END $$;

-- ---- moving jobs --------------------------------------------------------------------------------

-- Moves blocked jobs to other lanes, and blocks admitted jobs again. Each array has one element per
-- job:
--
--   seqs                              its primary key
--   old_lanes, old_times, old_flags   its lane, available_at and admission, as peek() returned them
--   lanes, times, flags               the new values of these three
--   go_first                          1 to put it at the front of its lane, or else 0
--
-- A job is skipped if it is locked or is no longer where peek() found it, for example because a
-- worker has reserved it. The caller has the queue's lock, and must call shrink_blocked_gaps()
-- before it admits jobs, because a moved job may land inside a gap.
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

    -- Take the jobs out of their old positions. DELETE has no SKIP LOCKED, so subqueries lock the
    -- rows and return their addresses (ctid).
    -- To avoid deadlocks, all functions lock a job's row before its row in `ready` or `blocked`.
    WITH jobs AS MATERIALIZED (
        SELECT expected.*, j.rank, expected.flags & {ADMISSION_ADMITTED} <> 0 AS was_ready
        FROM unnest(seqs, old_lanes, old_times, old_flags)
            expected(seq, lane, available_at, flags),
        LATERAL (
            SELECT x.rank FROM @.job x
            WHERE x.seq = expected.seq AND x.group_name = expected.lane
                AND x.available_at = expected.available_at
            FOR NO KEY UPDATE SKIP LOCKED) j
    ), from_ready AS (
        DELETE FROM @.ready e WHERE e.ctid = ANY (ARRAY(
            SELECT (SELECT x.ctid FROM @.ready x
                WHERE (x.queue, x.rank, x.available_at, x.seq)
                    = (queue_name, j.rank, j.available_at, j.seq)
                FOR UPDATE SKIP LOCKED)
            FROM jobs j WHERE j.was_ready))
        RETURNING e.seq
    ), from_blocked AS (
        DELETE FROM @.blocked e WHERE e.ctid = ANY (ARRAY(
            SELECT (SELECT x.ctid FROM @.blocked x WHERE x.ctid = b.row_id FOR UPDATE SKIP LOCKED)
            FROM jobs j, @.blocked_entry(queue_name, j.lane, j.rank, j.available_at, j.seq) b
            WHERE NOT j.was_ready))
        RETURNING e.seq)
    SELECT ARRAY(TABLE from_ready), ARRAY(TABLE from_ready) || ARRAY(TABLE from_blocked)
    INTO were_ready, moved;

    -- Tell the coordinator that the jobs which were ready no longer count against the limits.
    -- JOB_EVENT_NONE says that nothing else, such as a completion, has happened to them.
    IF were_ready <> '{}' THEN
        PERFORM @.journal_changes(were_ready, {JOB_EVENT_NONE});
    END IF;

    -- Insert the jobs into their new lanes, and report the arrivals. `rank | 1` is the odd rank of
    -- a job that is not admitted.
    WITH updated AS (
        UPDATE @.job j SET rank = j.rank | 1, (group_name, available_at, admission) = (
            SELECT lanes[i], times[i], flags[i] FROM array_position(seqs, j.seq) i)
        WHERE j.seq = ANY (moved)
        RETURNING j.group_name, j.rank - {RANKS} * go_first[array_position(seqs, j.seq)] AS place,
            j.available_at, j.seq
    ), entries AS (
        INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
        SELECT queue_name, u.* FROM updated u ON CONFLICT DO NOTHING)
    INSERT INTO @.journal (queue, kind, is_arrival, group_name, job_count, first_available_at)
    SELECT queue_name, {JOURNAL_ARRIVAL}, true, u.group_name, count(*), min(u.available_at)
    FROM updated u GROUP BY u.group_name;
END $$;

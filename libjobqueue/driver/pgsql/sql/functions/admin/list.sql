-- SPDX-License-Identifier: MIT
--
-- Finds and lists jobs. The list functions return the sort keys of a page (jobq__sql_sort_key), and
-- job_info() then reads those jobs.

-- include: reads.sql

-- Returns the first max_jobs sort keys after the cursor (after_rank, after_time, after_seq).
-- wanted_state is a state, or LIST_RETRYING for the jobs that wait for another try. reason_filter
-- and min_age apply only to dead jobs, for which queue_name may also be NULL.
--
-- Several queries have `(queue, ...) > (queue_name, ...) AND queue <= queue_name`. That implies
-- `queue = queue_name`, but makes the planner use an index that starts with the queue.
CREATE OR REPLACE FUNCTION @.list_jobs(
    wanted_state bigint, queue_name text, max_jobs bigint,
    after_rank bigint, after_time bigint, after_seq bigint,
    reason_filter bigint, min_age bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    IF wanted_state = {READY} THEN
        RETURN QUERY SELECT * FROM @.list_ready(
            queue_name, max_jobs, after_rank, after_time, after_seq, now_ms);
    ELSIF wanted_state = {DELAYED} THEN
        RETURN QUERY SELECT * FROM @.list_delayed(
            queue_name, max_jobs, after_time, after_seq, now_ms);
    ELSIF wanted_state = {LIST_RETRYING} THEN
        RETURN QUERY
        SELECT 0 AS key_rank, 0::bigint AS key_time, j.seq AS key_seq
        FROM @.job AS j
        WHERE (j.queue, j.seq) > (queue_name, after_seq)
            AND j.queue <= queue_name
            AND {is_retrying}
        ORDER BY j.queue, j.seq
        LIMIT max_jobs;
    ELSIF wanted_state = {RESERVED} THEN
        RETURN QUERY
        SELECT
            0 AS key_rank,
            0::bigint AS key_time,
            reservation.seq AS key_seq
        FROM @.queue_reservations(queue_name) AS reservation
        WHERE reservation.lease_expires_at > now_ms
            AND reservation.seq > after_seq
        ORDER BY reservation.seq
        LIMIT max_jobs;
    ELSIF wanted_state = {DONE} THEN
        RETURN QUERY
        SELECT 0 AS key_rank, 0::bigint AS key_time, job.seq AS key_seq
        FROM @.job AS job
        WHERE job.state = {DONE}
            AND (job.queue, job.seq) > (queue_name, after_seq)
            AND job.queue <= queue_name
        ORDER BY job.queue, job.seq
        LIMIT max_jobs;
    ELSE
        RETURN QUERY SELECT * FROM @.list_dead(
            queue_name, max_jobs, after_time, after_seq, reason_filter, min_age, now_ms);
    END IF;
END $$;

-- Lists the delayed jobs by due time.
CREATE OR REPLACE FUNCTION @.list_delayed(
    queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY
    -- The successors that are due.
    (
        SELECT
            0 AS key_rank,
            delayed.due AS key_time,
            delayed.seq AS key_seq
        FROM @.delayed AS delayed
        WHERE delayed.is_successor
            AND (delayed.due, delayed.seq) > (after_time, after_seq)
            AND delayed.due <= now_ms
            -- The primary key leads straight to them, so `|| ''` rules out the index on the queue.
            AND delayed.queue || '' = queue_name
        ORDER BY delayed.due, delayed.seq
        LIMIT max_jobs
    )
    UNION ALL
    -- The jobs that are not due yet.
    (
        SELECT 0, delayed.due, delayed.seq
        FROM @.delayed AS delayed
        -- Start at the cursor or just after now_ms, whichever is later.
        WHERE delayed.queue <= queue_name
            AND (delayed.queue, delayed.due, delayed.seq) > (
                queue_name,
                greatest(after_time, now_ms + 1),
                CASE WHEN after_time > now_ms THEN after_seq ELSE 0 END
            )
        ORDER BY delayed.queue, delayed.due, delayed.seq
        LIMIT max_jobs
    )
    ORDER BY key_time, key_seq
    LIMIT max_jobs;
END $$;

-- ---- ready jobs ---------------------------------------------------------------------------------

-- Besides `ready` and `rescued`, a page has the jobs that maintenance is about to make ready: due
-- jobs other than successors, and reserved jobs whose lease has expired.

CREATE OR REPLACE FUNCTION @.list_ready(
    queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint,
    now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY
    (
        SELECT
            ready.rank::int AS key_rank,
            ready.available_at AS key_time,
            ready.seq AS key_seq
        FROM @.ready AS ready
        WHERE ready.queue = queue_name
            AND (ready.rank, ready.available_at, ready.seq) > (after_rank, after_time, after_seq)
        ORDER BY ready.rank, ready.available_at, ready.seq
        LIMIT max_jobs
    )
    UNION ALL
    (
        SELECT rescued.rank, rescued.available_at, rescued.seq
        FROM @.rescued AS rescued
        WHERE rescued.queue = queue_name
            AND (rescued.rank, rescued.available_at, rescued.seq)
                > (after_rank, after_time, after_seq)
        ORDER BY rescued.rank, rescued.available_at, rescued.seq
        LIMIT max_jobs
    )
    UNION ALL
    -- The due jobs of the cursor's own rank. `delayed` is indexed by time, so these can be read
    -- in order from the cursor on. The first page has a negative after_rank and skips this.
    (
        SELECT delayed.rank, delayed.due, delayed.seq
        FROM @.delayed AS delayed
        WHERE delayed.queue = queue_name
            AND (delayed.due, delayed.seq) > (after_time, after_seq)
            AND delayed.due <= now_ms
            AND delayed.is_successor IS NOT TRUE
            AND delayed.rank = after_rank
            AND after_rank >= 0
        ORDER BY delayed.due, delayed.seq
        LIMIT max_jobs
    )
    UNION ALL
    -- The due jobs of all later ranks, which have to be sorted.
    SELECT delayed.rank, delayed.due, delayed.seq
    FROM @.delayed AS delayed
    WHERE delayed.queue = queue_name
        AND delayed.due <= now_ms
        -- With `NOT is_successor`, the planner might scan the primary key, which covers
        -- all queues.
        AND delayed.is_successor IS NOT TRUE
        AND delayed.rank > after_rank
        -- Skip the scan if the cursor is at the last rank.
        AND after_rank < {RANKS} - 1
    UNION ALL
    -- The jobs whose lease has expired.
    SELECT job.rank, job.available_at, job.seq
    FROM @.queue_reservations(queue_name) AS reservation,
        LATERAL (SELECT * FROM @.job AS job WHERE job.seq = reservation.seq OFFSET 0) AS job
    WHERE reservation.lease_expires_at <= now_ms
        AND (job.rank, job.available_at, job.seq) > (after_rank, after_time, after_seq)
    -- Merge the five sources into one page.
    ORDER BY key_rank, key_time, key_seq
    LIMIT max_jobs;
END $$;

-- ---- blocked jobs -------------------------------------------------------------------------------

-- Blocked jobs are sorted by lane, and then by (place, available_at, seq).

-- Returns up to max_jobs sort keys. only_group is NULL for all groups. Otherwise the caller starts
-- after_group at that group, and the page ends with it.
--
-- A listing of a group includes all of its lanes.
CREATE OR REPLACE FUNCTION @.list_blocked(
    queue_name text, max_jobs bigint, after_place bigint, after_time bigint, after_seq bigint,
    after_group bytea, only_group bytea
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint)
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
DECLARE
    -- The exclusive upper bound: only_group followed by the byte after LANE_SEPARATOR. For all
    -- groups, it is a run of 0xff bytes that is longer than any name.
    end_group bytea := coalesce(only_group || set_byte(' ', 0, {LANE_SEPARATOR} + 1),
        decode(repeat('ff', {LANE_MAX} + 1), 'hex'));
BEGIN
    RETURN QUERY
    SELECT
        blocked.place::int AS key_rank,
        blocked.available_at AS key_time,
        blocked.seq AS key_seq
    FROM @.blocked AS blocked
    WHERE blocked.queue = queue_name
        AND blocked.group_name < end_group
        AND (blocked.group_name, blocked.place, blocked.available_at, blocked.seq)
            > (after_group, after_place, after_time, after_seq)
    ORDER BY blocked.group_name, blocked.place, blocked.available_at, blocked.seq
    LIMIT max_jobs;
END $$;

-- ---- dead jobs ----------------------------------------------------------------------------------

-- To put the newest first, the sort key of a dead job is (0, -died_at, -seq).
--
-- Dead jobs are indexed by reason, and then by time. A page is therefore merged from the newest
-- jobs of each reason.

-- Returns up to max_jobs keys of jobs that died at least min_age milliseconds ago.
CREATE OR REPLACE FUNCTION @.list_dead(
    queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, reason_filter bigint,
    min_age bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
DECLARE
    -- The cursor without its negation.
    before_time bigint := -after_time;
    before_seq bigint := -after_seq;
BEGIN
    -- Skip the jobs that died too recently. At 12:00 with a min_age of one hour, the page must
    -- start at 11:00 or earlier.
    IF min_age > 0 AND before_time > now_ms - min_age THEN
        before_time := now_ms - min_age + 1;
        before_seq := 0;
    END IF;

    IF queue_name IS NULL THEN
        RETURN QUERY
        SELECT
            0 AS key_rank,
            -newest.died_at AS key_time,
            -newest.seq AS key_seq
        FROM @.dead_reasons(reason_filter) AS code,
            LATERAL (
                -- The two conditions on the reason amount to `reason = code`. With that spelling,
                -- the planner would drop the reason from ORDER BY, and might not use the index
                -- job_dead.
                SELECT job.died_at, job.seq
                FROM @.job AS job
                WHERE job.state = {DEAD}
                    AND job.died_at IS NOT NULL
                    AND job.reason >= code
                    AND (job.reason, job.died_at, job.seq) < (code, before_time, before_seq)
                ORDER BY job.reason DESC, job.died_at DESC, job.seq DESC
                LIMIT max_jobs
            ) AS newest
        ORDER BY key_time, key_seq
        LIMIT max_jobs;
    ELSE
        RETURN QUERY
        SELECT
            0 AS key_rank,
            -newest.died_at AS key_time,
            -newest.seq AS key_seq
        FROM @.dead_reasons(reason_filter) AS code,
            LATERAL (
                SELECT job.died_at, job.seq
                FROM @.job AS job
                WHERE job.queue = queue_name
                    AND job.died_at IS NOT NULL
                    AND job.reason = code
                    AND (job.died_at, job.seq) < (before_time, before_seq)
                ORDER BY job.died_at DESC, job.seq DESC
                LIMIT max_jobs
            ) AS newest
        ORDER BY key_time, key_seq
        LIMIT max_jobs;
    END IF;
END $$;

-- Returns the distinct reasons of dead jobs. Unlike SELECT DISTINCT, the loop needs only one index
-- lookup per reason.
--
-- reason_filter is one code, 0 for all, or REASON_ANY_FAILURE for all but cancellation.
CREATE OR REPLACE FUNCTION @.dead_reasons(reason_filter bigint) RETURNS SETOF smallint
LANGUAGE plpgsql STABLE ROWS 1 AS $$
DECLARE
    -- The search starts at the lowest smallint.
    code smallint := -32768;
BEGIN
    LOOP
        SELECT job.reason
        INTO code
        FROM @.job AS job
        WHERE job.state = {DEAD}
            AND job.died_at IS NOT NULL
            AND job.reason > code
        ORDER BY job.reason
        LIMIT 1;
        EXIT WHEN NOT FOUND;
        IF reason_filter IN (0, code)
            OR (reason_filter = {REASON_ANY_FAILURE} AND code <> {REASON_CANCELLED})
        THEN
            RETURN NEXT code;
        END IF;
    END LOOP;
END $$;

-- ---- reading the jobs ---------------------------------------------------------------------------

-- A job is reported as reserved only until its worker's lease expires, even if its entry remains.
-- The functions are STABLE, so finding and reading jobs in one statement uses one snapshot.

-- Returns the primary keys of the jobs that exist. queue_name is NULL for any queue.
CREATE OR REPLACE FUNCTION @.find_seqs(job_ids text[], queue_name text) RETURNS bigint[]
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN ARRAY(
        SELECT job.seq
        FROM @.job AS job
        WHERE job.id = ANY (job_ids)
            AND (queue_name IS NULL OR job.queue = queue_name)
    );
END $$;

-- Returns one row for each job of a page. A job is given by its ascending sort key in the listing,
-- (ranks[i], times[i], seqs[i]). The row ends with that key, which the caller sorts by and uses as
-- the next cursor.
--
-- keys_only omits the payload, error, history and result. omits_large omits a body, and a done
-- job's result, of more than LARGE_BYTES.
CREATE OR REPLACE FUNCTION @.job_info(
    seqs bigint[], ranks int[], times bigint[], keys_only boolean, omits_large boolean,
    now_ms bigint
) RETURNS TABLE (
    queue text, state int, rank smallint, available_at bigint, id text, name text, version int,
    unique_key bytea, deliveries bigint, failures bigint, crashes bigint, releases bigint,
    stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint, due_since bigint,
    fence bigint, enqueued_at bigint, deadline_base bigint, suspensions bigint,
    died_at bigint, reason smallint, rescued boolean,
    reserved_by text, reserved_until bigint, cancel smallint, header bytea, body bytea,
    error bytea, history bytea[], result bytea, keep_until bigint, group_name bytea,
    admission smallint, journaled boolean, tracked boolean, dedup_ms bigint,
    unique_role int, goes_first boolean, has_attachments boolean, awaited bytea, job_seq bigint,
    omitted_bytes int, key_rank int, key_time bigint, key_seq bigint
) LANGUAGE plpgsql STABLE ROWS 1 {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY
    SELECT
        {job_columns},
        sort_key.rank AS key_rank,
        sort_key.time AS key_time,
        sort_key.seq AS key_seq
    FROM unnest(seqs, ranks, times) AS sort_key(seq, rank, time)
    -- Dead jobs are listed newest first, so their sort key has -seq.
    CROSS JOIN LATERAL (SELECT * FROM @.job AS job WHERE job.seq = abs(sort_key.seq) OFFSET 0) AS j
    {job_joins};
END $$;

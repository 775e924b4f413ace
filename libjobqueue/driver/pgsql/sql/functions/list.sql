-- SPDX-License-Identifier: MIT
--
-- Finds the next page of a queue's jobs in one state, for the dashboard and commands. The functions
-- return only sort keys, and job_info() then reads those jobs.
--
-- Listings use keyset pagination: the "cursor" is the sort key of the previous page's last job. So
-- that one cursor fits all states, a sort key is always (rank, time, seq), in ascending order.
-- `rank` encodes the priority, the highest first, and `seq` is the job's primary key. A state that
-- is not sorted by rank or time has 0 there.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints.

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
        RETURN QUERY SELECT 0, 0::bigint, j.seq FROM @.job j
        WHERE (j.queue, j.seq) > (queue_name, after_seq) AND j.queue <= queue_name AND {is_retrying}
        ORDER BY j.queue, j.seq LIMIT max_jobs;
    ELSIF wanted_state = {RESERVED} THEN
        RETURN QUERY SELECT 0, 0::bigint, r.seq FROM @.queue_reservations(queue_name) r
        WHERE r.lease_expires_at > now_ms AND r.seq > after_seq ORDER BY r.seq LIMIT max_jobs;
    ELSIF wanted_state = {DONE} THEN
        RETURN QUERY SELECT 0, 0::bigint, j.seq FROM @.job j
        WHERE j.state = {DONE} AND (j.queue, j.seq) > (queue_name, after_seq)
            AND j.queue <= queue_name
        ORDER BY j.queue, j.seq LIMIT max_jobs;
    ELSE
        RETURN QUERY SELECT * FROM @.list_dead(
            queue_name, max_jobs, after_time, after_seq, reason_filter, min_age, now_ms);
    END IF;
END $$;

-- Lists the ready jobs, including those taken back from dead workers (`rescued`). It adds the jobs
-- that maintenance is about to make ready: delayed jobs that are due, and reserved jobs whose lease
-- has expired. A job with is_successor is not ready, because it waits for a unique key.
CREATE OR REPLACE FUNCTION @.list_ready(
    queue_name text, max_jobs bigint, after_rank bigint, after_time bigint, after_seq bigint,
    now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN QUERY
    (SELECT e.rank::int, e.available_at, e.seq FROM @.ready e
        WHERE e.queue = queue_name
            AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
        ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
    UNION ALL
    (SELECT e.rank, e.available_at, e.seq FROM @.rescued e
        WHERE e.queue = queue_name
            AND (e.rank, e.available_at, e.seq) > (after_rank, after_time, after_seq)
        ORDER BY e.rank, e.available_at, e.seq LIMIT max_jobs)
    UNION ALL
    -- The due jobs of the cursor's own rank. `delayed` is indexed by time, so these can be read
    -- in order from the cursor on. The first page has a negative after_rank and skips this.
    (SELECT e.rank, e.due, e.seq FROM @.delayed e
        WHERE e.queue = queue_name AND (e.due, e.seq) > (after_time, after_seq)
            AND e.due <= now_ms AND e.is_successor IS NOT TRUE
            AND e.rank = after_rank AND after_rank >= 0
        ORDER BY e.due, e.seq LIMIT max_jobs)
    UNION ALL
    -- The due jobs of all later ranks, which have to be sorted.
    SELECT e.rank, e.due, e.seq FROM @.delayed e
        WHERE e.queue = queue_name AND e.due <= now_ms
            -- With `NOT e.is_successor`, the planner might scan the primary key, which covers
            -- all queues. The last test skips the scan if the cursor is at the last rank.
            AND e.is_successor IS NOT TRUE AND e.rank > after_rank AND after_rank < {RANKS} - 1
    UNION ALL
    -- The jobs whose lease has expired.
    SELECT j.rank, j.available_at, j.seq FROM @.queue_reservations(queue_name) r,
            LATERAL (SELECT * FROM @.job x WHERE x.seq = r.seq OFFSET 0) j
        WHERE r.lease_expires_at <= now_ms
            AND (j.rank, j.available_at, j.seq) > (after_rank, after_time, after_seq)
    ORDER BY 1, 2, 3 LIMIT max_jobs;
END $$;

-- Lists the delayed jobs by due time.
CREATE OR REPLACE FUNCTION @.list_delayed(
    queue_name text, max_jobs bigint, after_time bigint, after_seq bigint, now_ms bigint
) RETURNS TABLE (key_rank int, key_time bigint, key_seq bigint) LANGUAGE plpgsql STABLE AS $$
BEGIN
    -- The first branch finds jobs that are due, but stay delayed because they wait for another
    -- job's unique key (is_successor). The primary key leads straight to them, so `|| ''` keeps
    -- the planner from using the index on the queue. The second finds the jobs not yet due.
    RETURN QUERY (SELECT 0, e.due, e.seq FROM @.delayed e
        WHERE e.is_successor AND (e.due, e.seq) > (after_time, after_seq) AND e.due <= now_ms
            AND e.queue || '' = queue_name
        ORDER BY e.due, e.seq LIMIT max_jobs)
    UNION ALL
    (SELECT 0, e.due, e.seq FROM @.delayed e
        -- Start at the cursor or just after now_ms, whichever is later.
        WHERE e.queue <= queue_name AND (e.queue, e.due, e.seq) > (queue_name,
            greatest(after_time, now_ms + 1),
            CASE WHEN after_time > now_ms THEN after_seq ELSE 0 END)
        ORDER BY e.queue, e.due, e.seq LIMIT max_jobs)
    ORDER BY 2, 3 LIMIT max_jobs;
END $$;

-- Lists the jobs that wait for a limit, ordered by group first. The page starts after the job with
-- the given group and sort key. `place` is the rank, or is negative if the job was put ahead.
--
-- A group is a name, such as a customer's, under which jobs share a limit. only_group is NULL for
-- all groups. Otherwise the caller starts the cursor at that group, and the page ends with it.
--
-- If a limit applies to only some jobs of the group "acme", their group_name is "acme", the byte
-- LANE_SEPARATOR and a suffix. A listing of "acme" includes them.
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
    RETURN QUERY SELECT e.place::int, e.available_at, e.seq FROM @.blocked e
    WHERE e.queue = queue_name AND e.group_name < end_group
        AND (e.group_name, e.place, e.available_at, e.seq)
            > (after_group, after_place, after_time, after_seq)
    ORDER BY e.group_name, e.place, e.available_at, e.seq LIMIT max_jobs;
END $$;

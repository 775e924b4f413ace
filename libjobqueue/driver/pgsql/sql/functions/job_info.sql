-- SPDX-License-Identifier: MIT
--
-- Reads the details of jobs, for the dashboard and commands.
--
-- The caller first finds the jobs in an index: one by its id with find_seq(), or a page of them
-- with list.sql. A page consists of sort keys (rank, time, seq), where `seq` is the job's primary
-- key and `rank` encodes its priority. The functions are STABLE, so both steps see the same
-- snapshot if they are in one statement.
--
-- ../queries/common.sql explains `@.` (the schema), the names in braces and the planner hints. A
-- {LIVE} job is neither done nor dead.

-- Returns the primary key of a job, or NULL if there is no such job. queue_name is NULL for any
-- queue.
CREATE OR REPLACE FUNCTION @.find_seq(job_id text, queue_name text) RETURNS bigint
LANGUAGE plpgsql STABLE {ENTRY_POINT} AS $$
BEGIN
    RETURN (SELECT j.seq FROM @.job j
        WHERE j.id = job_id AND (queue_name IS NULL OR j.queue = queue_name));
END $$;

-- Returns one row for each sort key (ranks[i], times[i], seqs[i]). The row ends with that key,
-- which the caller sorts by and uses as the next cursor.
--
-- keys_only omits the payload, error, history and result. omits_large omits a body, and a done
-- job's result, of more than LARGE_BYTES.
--
-- In the query, k is the sort key, j the job, d its details and r its reservation, if any. w is the
-- reserving worker, and is NULL once that worker's lease has expired.
CREATE OR REPLACE FUNCTION @.job_info(
    seqs bigint[], ranks int[], times bigint[], keys_only boolean, omits_large boolean,
    now_ms bigint
) RETURNS TABLE (
    queue text, state int, rank smallint, available_at bigint, id text, name text, version int,
    unique_key bytea, deliveries bigint, failures bigint, crashes bigint, releases bigint,
    stalls bigint, snoozes bigint, snoozed_since bigint, snoozed_for bigint, fence bigint,
    enqueued_at bigint, deadline_base bigint, suspensions bigint,
    died_at bigint, reason smallint, rescued boolean,
    reserved_by text, reserved_until bigint, cancel smallint, header bytea, body bytea,
    error bytea, history bytea[], result bytea, keep_until bigint, group_name bytea,
    admission smallint, journaled boolean, tracked boolean, dedup_ms bigint,
    unique_role int, goes_first boolean, has_attachments boolean, awaited bytea, job_seq bigint,
    omitted_bytes int, key_rank int, key_time bigint, key_seq bigint
) LANGUAGE plpgsql STABLE ROWS 1 {ENTRY_POINT} AS $$
BEGIN
    RETURN QUERY SELECT j.queue,
        -- state: a job without a live worker is ready, delayed, blocked, done or dead.
        CASE WHEN w.id IS NOT NULL THEN {RESERVED} ELSE {unreserved_state} END,
        j.rank, j.available_at, j.id, j.name, j.version, j.unique_key,
        -- The stored `deliveries` and `fence` (a delivery count that is never reset) exclude the
        -- current reservation, so it is added here.
        CASE WHEN r.worker IS NULL THEN j.deliveries ELSE @.increment(j.deliveries) END,
        j.failures, j.crashes, j.releases, j.stalls, j.snoozes, j.snoozed_since, j.snoozed_for,
        CASE WHEN r.worker IS NULL THEN j.fence ELSE @.increment(j.fence) END,
        j.enqueued_at, coalesce(j.deadline_base, j.enqueued_at), j.suspensions,
        j.died_at, j.reason, j.rescued,
        -- reserved_by, reserved_until, cancel
        w.id, w.lease_expires_at, j.cancel,
        CASE WHEN NOT keys_only THEN j.header END,
        CASE WHEN NOT (keys_only OR omits_large AND length(j.body) > {LARGE_BYTES}) THEN j.body END,
        d.error, d.history,
        CASE WHEN NOT (omits_large AND j.state = {DONE} AND length(d.result) > {LARGE_BYTES})
            THEN d.result END,
        j.keep_until, j.group_name, j.admission, j.journaled, j.tracked, j.dedup_ms,
        -- unique_role: the job owns its key, waits for it (a successor), or has released it (NULL).
        CASE WHEN j.state <> {LIVE} OR j.unique_key IS NULL THEN {UNIQUE_NONE}
            WHEN j.predecessor IS NULL THEN {UNIQUE_OWNER}
            WHEN @.is_successor(j.predecessor) THEN {UNIQUE_SUCCESSOR} END,
        -- goes_first: a blocked job was put ahead of the others, so its sort key is negative.
        k.rank < 0, j.has_attachments, j.awaited, j.seq,
        -- omitted_bytes
        CASE WHEN omits_large AND length(j.body) > {LARGE_BYTES} THEN length(j.body) END,
        k.rank, k.time, k.seq
    FROM unnest(seqs, ranks, times) k(seq, rank, time)
    -- `OFFSET 0`, here and below, keeps the planner from turning the subquery into a join, so it
    -- stays one index lookup per row. abs() undoes the negation in the sort key of a dead job.
    CROSS JOIN LATERAL (SELECT * FROM @.job x WHERE x.seq = abs(k.seq) OFFSET 0) j
    LEFT JOIN LATERAL (
        SELECT * FROM @.job_detail x WHERE x.seq = j.seq AND NOT keys_only OFFSET 0) d ON true
    LEFT JOIN LATERAL (
        SELECT * FROM @.reserved x WHERE x.seq = j.seq AND j.state = {LIVE} OFFSET 0) r ON true
    LEFT JOIN LATERAL (
        SELECT * FROM @.worker x WHERE x.key = r.worker AND x.lease_expires_at > now_ms OFFSET 0
    ) w ON true;
END $$;

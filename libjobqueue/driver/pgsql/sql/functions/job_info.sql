-- SPDX-License-Identifier: MIT
--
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
    RETURN QUERY
    SELECT
        j.queue,
        CASE WHEN live_worker.id IS NOT NULL THEN {RESERVED} ELSE {unreserved_state} END AS state,
        j.rank,
        j.available_at,
        j.id,
        j.name,
        j.version,
        j.unique_key,
        -- The stored `deliveries` and `fence` exclude the current reservation.
        CASE
            WHEN reservation.worker IS NULL THEN j.deliveries
            ELSE @.increment(j.deliveries)
        END AS deliveries,
        j.failures,
        j.crashes,
        j.releases,
        j.stalls,
        j.snoozes,
        j.snoozed_since,
        j.snoozed_for,
        CASE WHEN reservation.worker IS NULL THEN j.fence ELSE @.increment(j.fence) END AS fence,
        j.enqueued_at,
        coalesce(j.deadline_base, j.enqueued_at) AS deadline_base,
        j.suspensions,
        j.died_at,
        j.reason,
        j.rescued,
        live_worker.id AS reserved_by,
        live_worker.lease_expires_at AS reserved_until,
        j.cancel,
        CASE WHEN NOT keys_only THEN j.header END AS header,
        CASE
            WHEN keys_only THEN NULL
            WHEN omits_large AND length(j.body) > {LARGE_BYTES} THEN NULL
            ELSE j.body
        END AS body,
        detail.error,
        detail.history,
        CASE
            WHEN NOT (omits_large AND j.state = {DONE} AND length(detail.result) > {LARGE_BYTES})
                THEN detail.result
        END AS result,
        j.keep_until,
        j.group_name,
        j.admission,
        j.journaled,
        j.tracked,
        j.dedup_ms,
        -- The job owns its key, waits for it (a successor), or has released it (NULL).
        CASE
            WHEN j.state <> {LIVE} OR j.unique_key IS NULL THEN {UNIQUE_NONE}
            WHEN j.predecessor IS NULL THEN {UNIQUE_OWNER}
            WHEN @.is_successor(j.predecessor) THEN {UNIQUE_SUCCESSOR}
        END AS unique_role,
        -- For a blocked job, this is its place.
        sort_key.rank < 0 AS goes_first,
        j.has_attachments,
        j.awaited,
        j.seq AS job_seq,
        CASE
            WHEN omits_large AND length(j.body) > {LARGE_BYTES} THEN length(j.body)
        END AS omitted_bytes,
        sort_key.rank AS key_rank,
        sort_key.time AS key_time,
        sort_key.seq AS key_seq
    FROM unnest(seqs, ranks, times) AS sort_key(seq, rank, time)
    -- Dead jobs are listed newest first, so their sort key has -seq.
    CROSS JOIN LATERAL (SELECT * FROM @.job AS job WHERE job.seq = abs(sort_key.seq) OFFSET 0) AS j
    LEFT JOIN LATERAL (
        SELECT *
        FROM @.job_detail AS detail
        WHERE detail.seq = j.seq
            AND NOT keys_only
        OFFSET 0
    ) AS detail ON true
    LEFT JOIN LATERAL (
        SELECT *
        FROM @.reserved AS reservation
        WHERE reservation.seq = j.seq
            AND j.state = {LIVE}
        OFFSET 0
    ) AS reservation ON true
    LEFT JOIN LATERAL (
        SELECT *
        FROM @.worker AS worker
        WHERE worker.key = reservation.worker
            AND worker.lease_expires_at > now_ms
        OFFSET 0
    ) AS live_worker ON true;
END $$;

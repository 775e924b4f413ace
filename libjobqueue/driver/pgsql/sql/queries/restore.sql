-- SPDX-License-Identifier: MIT
--
-- Inserts jobs and journal entries exactly as another store has returned them.

-- name: restore_jobs
-- The parameters up to has_attachments are arrays with one element per job, and booleans are 0 or
-- 1. The part_* arrays list what a job can have many of:
--
--   part_job   part_key   part_value
--   1          NULL       a history entry of the first job
--   1          NULL       its next history entry
--   2          'charge'   an attachment of the second job
-- params: id, name, unique_key, group_name, header, body, awaited, error, result
-- params: deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for
-- params: due_since, fence, enqueued_at, deadline_base, suspensions, state, rank, version
-- params: available_at, died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked
-- params: dedup_ms, unique_role, goes_first, has_attachments, part_job, part_key, part_value, queue
WITH source AS (
    -- One row per job. Each column has the name of its parameter.
    SELECT pg_catalog.convert_from(id, 'UTF8') AS job_id, *
    FROM unnest(:id, :name, :unique_key, :group_name, :header, :body, :awaited, :error, :result,
        :deliveries, :failures, :crashes, :releases, :stalls, :snoozes, :snoozed_since,
        :snoozed_for, :due_since, :fence, :enqueued_at, :deadline_base, :suspensions, :state, :rank,
        :version, :available_at, :died_at, :keep_until, :reason, :rescued, :cancel, :admission,
        :journaled, :tracked, :dedup_ms, :unique_role, :goes_first, :has_attachments)
    WITH ORDINALITY given(id, name, unique_key, group_name, header, body, awaited, error, result,
        deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for,
        due_since, fence, enqueued_at, deadline_base, suspensions, state, rank, version,
        available_at, died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked,
        dedup_ms, unique_role, goes_first, has_attachments, job_number)
), parts AS (
    SELECT *
    FROM unnest(:part_job, :part_key, :part_value)
        WITH ORDINALITY part(job_number, key, value, part_number)
), histories AS (
    SELECT job_number, array_agg(value ORDER BY part_number) AS history
    FROM parts
    WHERE key IS NULL
    GROUP BY job_number
), inserted AS (
    INSERT INTO @.job (queue, id, name, unique_key, group_name, header, body, awaited, deliveries,
        failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, due_since, fence,
        enqueued_at, deadline_base, suspensions, rank, version, available_at, reason, admission,
        cancel, dedup_ms, keep_until, rescued, journaled, tracked, has_attachments, has_detail,
        state, died_at, predecessor)
    SELECT
        :queue,
        job_id,
        pg_catalog.convert_from(name, 'UTF8') AS name,
        -- These are copied unchanged.
        unique_key, group_name, header, body, awaited, deliveries, failures, crashes, releases,
        stalls, snoozes, snoozed_since, snoozed_for, due_since, fence, enqueued_at, deadline_base,
        suspensions, rank, version, available_at, reason, admission,
        nullif(cancel, 0) AS cancel,
        nullif(dedup_ms, 0) AS dedup_ms,
        nullif(keep_until, 0) AS keep_until,
        (rescued = 1) AS rescued,
        (journaled = 1) AS journaled,
        (tracked = 1) AS tracked,
        (has_attachments = 1) AS has_attachments,
        num_nonnulls(error, result, history) > 0 AS has_detail,
        CASE WHEN state IN ({DONE}, {DEAD}) THEN state ELSE {LIVE} END AS state,
        CASE WHEN state = {DEAD} THEN died_at END AS died_at,
        CASE
            -- The job has given up its unique key.
            WHEN unique_role = {UNIQUE_NONE} AND unique_key IS NOT NULL THEN {KEY_RELEASED}
            -- An earlier call has restored the key's owner.
            WHEN unique_role = {UNIQUE_SUCCESSOR} THEN (
                SELECT key_owner.seq
                FROM @.job key_owner
                WHERE key_owner.queue = :queue
                    AND key_owner.unique_key = source.unique_key
                    AND key_owner.state = {LIVE}
                    AND key_owner.predecessor IS NULL)
            -- It owns its key, or has none.
            ELSE NULL
        END AS predecessor
    FROM source
    LEFT JOIN histories USING (job_number)
    ORDER BY job_number
    RETURNING id AS job_id, seq, predecessor, has_detail, coalesce(length(body), 0) AS size
), jobs AS (
    -- The given values together with each job's new seq, for the other tables.
    SELECT *
    FROM inserted
    JOIN source USING (job_id)
    LEFT JOIN histories USING (job_number)
), link_owners_to_successors AS (
    UPDATE @.job key_owner SET
        successor = jobs.seq,
        has_detail = true -- Makes the code that deletes the owner look for a successor.
    FROM jobs
    WHERE jobs.unique_role = {UNIQUE_SUCCESSOR}
        AND key_owner.seq = jobs.predecessor
), insert_details AS (
    INSERT INTO @.job_detail (seq, error, history, result)
    SELECT seq, error, history, result
    FROM jobs
    WHERE has_detail
), insert_attachments AS (
    INSERT INTO @.attachment (seq, queue, key, value)
    SELECT seq, :queue, key, value
    FROM jobs
    JOIN parts USING (job_number)
    WHERE key IS NOT NULL
), insert_ready AS (
    INSERT INTO @.ready (queue, rank, available_at, seq, size)
    SELECT :queue, rank, available_at, seq, size
    FROM jobs
    WHERE state = {READY}
        AND rescued = 0
), insert_rescued AS (
    INSERT INTO @.rescued (queue, rank, available_at, seq, size)
    SELECT :queue, rank, available_at, seq, size
    FROM jobs
    WHERE state = {READY}
        AND rescued = 1
), insert_delayed AS (
    INSERT INTO @.delayed (queue, rank, due, seq, size, has_group, is_successor)
    SELECT :queue, rank, available_at AS due, seq, size,
        group_name IS NOT NULL AS has_group,
        @.is_successor(predecessor) AS is_successor
    FROM jobs
    WHERE state = {DELAYED}
)
INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
SELECT
    :queue,
    group_name,
    CASE WHEN goes_first = 1 THEN rank - {RANKS} ELSE rank END AS place,
    available_at,
    seq
FROM jobs
WHERE state = {BLOCKED};

-- name: restore_entries
-- params: group_name, id, header, data, kind, old_admission, new_admission, event, reason
-- params: job_count, mark, queue
-- The calls of unnest() advance together, which gives one row per event.
INSERT INTO @.journal (queue, group_name, id, header, data, kind, old_admission, new_admission,
    event, reason, job_count, mark, is_arrival)
SELECT
    :queue,
    unnest(:group_name),
    pg_catalog.convert_from(unnest(:id), 'UTF8') AS id,
    unnest(:header),
    unnest(:data),
    unnest(:kind),
    unnest(:old_admission),
    unnest(:new_admission),
    unnest(:event),
    unnest(:reason),
    unnest(:job_count),
    unnest(:mark),
    (unnest(:kind) = {JOURNAL_ARRIVAL}) AS is_arrival;

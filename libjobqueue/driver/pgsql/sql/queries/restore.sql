-- SPDX-License-Identifier: MIT
--
-- Inserts jobs and their unprocessed events (journal entries) exactly as another store has returned
-- them, when a store is copied (restore.c). common.sql explains the notation, and ../schema.sql the
-- columns.
--
-- A job becomes a row of `job`, whose primary key is `seq`. A waiting job also gets a row in the
-- table of its state: ready, rescued (ready again after a lease expired), delayed or blocked
-- (waiting for a limit).

-- name: restore_jobs
-- The parameters up to has_attachments are arrays with one element per job, and booleans are 0 or
-- 1. `n` numbers the jobs. The part_* arrays list what a job can have many of: attachments (named
-- values), and history entries, whose key is NULL. part_job is the `n` of their job.
-- params: id, name, unique_key, group_name, header, body, awaited, error, result
-- params: deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for
-- params: fence, enqueued_at, deadline_base, suspensions, state, rank, version, available_at
-- params: died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked, dedup_ms
-- params: unique_role, goes_first, has_attachments, part_job, part_key, part_value, queue
WITH source AS (
    SELECT pg_catalog.convert_from(u.id, 'UTF8') AS job_id, u.*
    FROM unnest(:id, :name, :unique_key, :group_name, :header, :body, :awaited, :error, :result,
        :deliveries, :failures, :crashes, :releases, :stalls, :snoozes, :snoozed_since,
        :snoozed_for, :fence, :enqueued_at, :deadline_base, :suspensions, :state, :rank, :version,
        :available_at, :died_at, :keep_until, :reason, :rescued, :cancel, :admission, :journaled,
        :tracked, :dedup_ms, :unique_role, :goes_first, :has_attachments)
    WITH ORDINALITY u(id, name, unique_key, group_name, header, body, awaited, error, result,
        deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, fence,
        enqueued_at, deadline_base, suspensions, state, rank, version, available_at, died_at,
        keep_until, reason, rescued, cancel, admission, journaled, tracked, dedup_ms, unique_role,
        goes_first, has_attachments, n)
), parts AS (
    SELECT * FROM unnest(:part_job, :part_key, :part_value) WITH ORDINALITY p(n, key, value, i)
), histories AS (
    SELECT n, array_agg(value ORDER BY i) AS history FROM parts WHERE key IS NULL GROUP BY n
), inserted AS (
    INSERT INTO @.job (queue, id, name, unique_key, group_name, header, body, awaited, deliveries,
        failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, fence,
        enqueued_at, deadline_base, suspensions, rank, version, available_at, reason, admission,
        cancel, dedup_ms, keep_until, rescued, journaled, tracked, has_attachments, has_detail,
        state, died_at, predecessor)
    SELECT :queue, job_id, pg_catalog.convert_from(name, 'UTF8'), unique_key, group_name, header,
        body, awaited, deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since,
        snoozed_for, fence, enqueued_at, deadline_base, suspensions, rank, version, available_at,
        reason, admission, nullif(cancel, 0), nullif(dedup_ms, 0), nullif(keep_until, 0),
        rescued = 1, journaled = 1, tracked = 1, has_attachments = 1,
        num_nonnulls(error, result, history) > 0 AS has_detail,
        CASE WHEN state IN ({DONE}, {DEAD}) THEN state ELSE {LIVE} END AS state,
        CASE WHEN state = {DEAD} THEN died_at END AS died_at,
        -- `predecessor` is NULL for the owner of a unique key. For a job that waits for the key, it
        -- is that owner, which an earlier call has restored.
        CASE WHEN unique_role = {UNIQUE_NONE} AND unique_key IS NOT NULL THEN {KEY_RELEASED}
            WHEN unique_role = {UNIQUE_SUCCESSOR} THEN (
                SELECT o.seq FROM @.job o WHERE o.queue = :queue AND o.unique_key = s.unique_key
                    AND o.state = {LIVE} AND o.predecessor IS NULL) END AS predecessor
    FROM source s LEFT JOIN histories USING (n) ORDER BY n
    RETURNING id AS job_id, seq, predecessor, has_detail, coalesce(length(body), 0) AS size
), jobs AS (
    SELECT * FROM inserted JOIN source USING (job_id) LEFT JOIN histories USING (n)
), owners AS (
    -- Link the owner of a unique key to the job that waits for that key (its successor).
    UPDATE @.job o SET successor = j.seq, has_detail = true
    FROM jobs j WHERE j.unique_role = {UNIQUE_SUCCESSOR} AND o.seq = j.predecessor
), details AS (
    INSERT INTO @.job_detail (seq, error, history, result)
    SELECT seq, error, history, result FROM jobs WHERE has_detail
), attachments AS (
    INSERT INTO @.attachment (seq, queue, key, value)
    SELECT seq, :queue, key, value FROM jobs JOIN parts USING (n) WHERE key IS NOT NULL
), ready AS (
    -- From here on, each waiting job gets a row in the table of its state.
    INSERT INTO @.ready (queue, rank, available_at, seq, size)
    SELECT :queue, rank, available_at, seq, size FROM jobs WHERE state = {READY} AND rescued = 0
), rescued AS (
    INSERT INTO @.rescued (queue, rank, available_at, seq, size)
    SELECT :queue, rank, available_at, seq, size FROM jobs WHERE state = {READY} AND rescued = 1
), delayed AS (
    INSERT INTO @.delayed (queue, rank, due, seq, size, has_group, is_successor)
    SELECT :queue, rank, available_at, seq, size, group_name IS NOT NULL,
        @.is_successor(predecessor)
    FROM jobs WHERE state = {DELAYED}
)
INSERT INTO @.blocked (queue, group_name, place, available_at, seq)
-- The rank encodes the priority. Subtracting RANKS puts a job at the front of its group.
SELECT :queue, group_name, rank - goes_first * {RANKS}, available_at, seq
FROM jobs WHERE state = {BLOCKED};

-- name: restore_entries
-- params: group_name, id, header, data, kind, old_admission, new_admission, event, reason
-- params: job_count, mark, queue
-- The calls of unnest() advance together, which gives one row per event.
INSERT INTO @.journal (queue, group_name, id, header, data, kind, old_admission, new_admission,
    event, reason, job_count, mark, is_arrival)
SELECT :queue, unnest(:group_name), pg_catalog.convert_from(unnest(:id), 'UTF8'), unnest(:header),
    unnest(:data), unnest(:kind), unnest(:old_admission), unnest(:new_admission), unnest(:event),
    unnest(:reason), unnest(:job_count), unnest(:mark), unnest(:kind) = {JOURNAL_ARRIVAL};

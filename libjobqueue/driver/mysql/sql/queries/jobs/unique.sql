-- SPDX-License-Identifier: MIT
--
-- Ids and unique keys that are in use.
-- include: jobs/change_state.sql

-- ---- conflicts ----------------------------------------------------------------------------------

-- fragment: retained_until
-- When the retention of a done job (`due`) or a dead job (keep_until) ends. NULL for other jobs.
IF(state_or_worker = {STATE_DONE}, due, keep_until)

-- fragment: is_expired
-- The id of an expired job is free for reuse, even before maintenance deletes the row.
({retained_until} <= {now} IS TRUE)

-- name: id_lookup
-- Returns no row if the id is unused.
-- params: id
SELECT IF({is_expired}, seq, 0) AS expired_seq,
    journaled AND state_or_worker = {STATE_DEAD} AS must_report_deletion
FROM jobqueue_job
WHERE id = :id;

-- name: expired_job_delete
-- params: seq
DELETE j, a
FROM jobqueue_job j FORCE INDEX (PRIMARY)
LEFT JOIN jobqueue_attachment a FORCE INDEX (PRIMARY) ON j.has_attachments AND a.job = j.seq
WHERE seq = :seq AND {is_expired};

-- name: key_owner_get
-- No push is merged into an owner that is ending (JOBQ_DUPLICATE_KEEP).
-- params: queue, unique_key
SELECT id,
    cancel <> 0 OR (has_attachments AND EXISTS (
        SELECT 1 FROM jobqueue_attachment a WHERE a.job = j.seq AND a.name = {ENDING_KEY}
    )) AS is_ending
FROM jobqueue_job j
WHERE queue = :queue
    AND unique_key = :unique_key
    AND key_state = {KEY_OWNER};

-- ---- replacing ----------------------------------------------------------------------------------

-- A replacing push looks its unique key up, and then:
--
-- 1. overwrites the owner, if that is still waiting;
-- 2. stores a successor, if the owner has started;
-- 3. overwrites the successor, if there is one already.

-- name: key_jobs_get
-- Looks up the owner and the successor of a key, without locking them.
-- params: queue, key
SELECT seq,
    key_state,
    state_or_worker,
    id,
    group_name IS NOT NULL AS has_group,
    has_attachments,
    CASE
        WHEN state_or_worker IN ({STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED})
            THEN {now} - available_at -- negative until the job is due
        ELSE 0
    END AS ready_for_ms
FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
WHERE queue = :queue
    AND unique_key = :key
    AND key_state IN ({KEY_OWNER}, {KEY_SUCCESSOR})
ORDER BY key_state;

-- fragment: requested_time
IF(:at > 0, :at, {now} + :delay)

-- fragment: latest_allowed_time
-- Replacements can postpone a job by at most :max_wait after its original push (0: no limit).
IF(:max_wait > 0, enqueued_at + :max_wait, {MAX_BIGINT})

-- fragment: set_new_payload
name = :name,
version = :version,
`rank` = :rank,
body = :body,
result = NULL,
header = :header,
tracked = (tracked OR :tracked),
available_at = GREATEST({now}, LEAST({requested_time}, {latest_allowed_time})),
group_name = :group,
admission = 0,
{set_never_attempted}

-- fragment: is_caller_prepared
-- Overwriting a job that has a group or attachments takes further statements. If the job has got
-- either since key_jobs_get, the UPDATE matches no row, and the caller starts again.
(group_name IS NULL OR :caller_updates_limits)
AND (has_attachments = 0 OR :caller_deletes_attachments)

-- name: key_owner_replace
-- Case 1.
-- params: seq, name, version, rank, header, body, at, delay, max_wait, group
-- params: caller_updates_limits, caller_deletes_attachments, tracked, queue
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_new_payload},
    -- MySQL assigns from top to bottom, so this sees the new available_at.
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq = :seq
    AND queue = :queue
    AND key_state = {KEY_OWNER}
    AND state_or_worker < {FIRST_WORKER} -- not reserved since the lookup
    AND {is_caller_prepared};

-- name: key_owner_lock
-- Case 2 takes this statement and the next two. The lock keeps the owner from ending in between.
-- params: seq, queue
SELECT (state_or_worker >= {FIRST_WORKER} OR has_attachments OR cancel <> 0) AS has_started
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq = :seq
    AND queue = :queue
    AND key_state = {KEY_OWNER}
FOR UPDATE;

-- name: insert_successor
-- params: id, queue, name, version, rank, key, header, body, cached_capacity_version, at, delay
-- params: group, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job
SET id = :id,
    queue = :queue,
    name = :name,
    version = :version,
    `rank` = :rank,
    unique_key = :key,
    key_state = {KEY_SUCCESSOR},
    header = :header,
    body = :body,
    group_name = :group,
    tracked = :tracked,
    dedup_ms = :dedup_ms,
    enqueued_at = {now},
    deadline_base = enqueued_at,
    available_at = GREATEST(enqueued_at, IF(:at > 0, :at, enqueued_at + :delay)),
    -- The NULL makes the INSERT fail on purpose if the client's cache of capacities is stale.
    state_or_worker =
        IF({current_capacity_version} = :cached_capacity_version, {STATE_SUCCESSOR}, NULL);

-- name: key_owner_flag_successor
-- Tells the transaction that ends the owner to pass the key on.
-- params: seq
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET has_successor = 1 WHERE seq = :seq;

-- name: successor_replace
-- Case 3.
-- params: seq, name, version, rank, header, body, at, delay, max_wait, group
-- params: caller_updates_limits, caller_deletes_attachments, tracked, queue
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_new_payload}
WHERE seq = :seq
    AND queue = :queue
    AND key_state = {KEY_SUCCESSOR}
    AND {is_caller_prepared};

-- ---- passing a key on ---------------------------------------------------------------------------

-- name: successor_get
-- params: queue, key
SELECT seq, available_at, id
FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
WHERE queue = :queue
    AND unique_key = :key
    AND key_state = {KEY_SUCCESSOR};

-- name: successor_promote
-- A job with a group needs a journal entry, so it is skipped unless the caller will write one.
-- params: seq, caller_updates_limits
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET key_state = {KEY_OWNER},
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq = :seq
    AND key_state = {KEY_SUCCESSOR}
    AND (group_name IS NULL OR :caller_updates_limits);

-- name: successors_without_owner
SELECT successor.queue, successor.unique_key
FROM jobqueue_job successor FORCE INDEX (jobqueue_job_state)
WHERE successor.state_or_worker = {STATE_SUCCESSOR}
    AND NOT {key_has_owner(successor)}
LIMIT 32;

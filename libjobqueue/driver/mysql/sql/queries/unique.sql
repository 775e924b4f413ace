-- SPDX-License-Identifier: MIT
--
-- Pushes that replace the job that owns a unique key, as debouncing does (unique.c):
-- - If the owner is still waiting, it is overwritten (key_owner_replace).
-- - If it has started, the new job is stored as its successor, which waits for the key
--   (insert_successor). Further pushes overwrite the successor (successor_replace).
-- - When the owner releases the key, the successor becomes the owner (successor_promote).
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- name: key_jobs_get
-- The owner and the successor of a key. The last column is how long the job has been ready. It is
-- negative for a job that is not due, and 0 for a successor or a blocked or reserved job, which are
-- the states from STATE_SUCCESSOR up.
-- params: queue, key
SELECT seq, key_state, state_or_worker, id, group_name IS NOT NULL, has_attachments,
    IF(state_or_worker < {STATE_SUCCESSOR}, {now} - available_at, 0)
FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
WHERE queue = :queue AND unique_key = :key AND key_state IN ({KEY_OWNER}, {KEY_SUCCESSOR})
ORDER BY key_state;

-- name: key_owner_lock
-- Locks the owner, and returns whether it has started: it is reserved, or has attachments (saved
-- progress or signals).
-- params: seq, queue
SELECT state_or_worker >= {FIRST_WORKER} OR has_attachments
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq = :seq AND queue = :queue AND key_state = {KEY_OWNER} FOR UPDATE;

-- name: insert_successor
-- If the client's cache of queue capacities is stale, this fails on purpose by setting the state to
-- NULL. The client then reloads the cache and tries again.
-- params: id, queue, name, version, rank, key, header, body, capacity_version, at, delay
-- params: group, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job
SET id = :id, queue = :queue, name = :name, version = :version, `rank` = :rank,
    unique_key = :key, key_state = {KEY_SUCCESSOR}, header = :header, body = :body,
    group_name = :group, tracked = :tracked, dedup_ms = :dedup_ms,
    enqueued_at = {now}, deadline_base = enqueued_at,
    available_at = GREATEST(enqueued_at, IF(:at > 0, :at, enqueued_at + :delay)),
    state_or_worker = IF({capacity_version} = :capacity_version, {STATE_SUCCESSOR}, NULL);

-- name: key_owner_flag_successor
-- params: seq
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET has_successor = 1 WHERE seq = :seq;

-- fragment: replace_payload
-- Replacements can postpone a job by at most :max_wait after its original push (0: no limit).
name = :name, version = :version, `rank` = :rank, body = :body, result = NULL,
header = :header, tracked = (tracked OR :tracked),
available_at = GREATEST({now}, LEAST(
    IF(:at > 0, :at, {now} + :delay),
    IF(:max_wait > 0, enqueued_at + :max_wait, {MAX_BIGINT}))),
group_name = :group, admission = 0, {reset_counters}

-- If a job has a group, the caller must report its change to the group's limits (journal.c). If a
-- replaced job has attachments, the caller must delete them. The job may have got either since the
-- caller looked it up, so the UPDATEs below skip such a job unless :uses_journal or
-- :deletes_attachments says that the caller is prepared for it.

-- name: key_owner_replace
-- Matches no row if the owner is no longer waiting.
-- params: seq, name, version, rank, header, body, at, delay, max_wait, group, uses_journal
-- params: deletes_attachments, tracked, queue
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {replace_payload},
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {match_new_state}
WHERE seq = :seq AND queue = :queue AND key_state = {KEY_OWNER} AND state_or_worker < {FIRST_WORKER}
    AND (group_name IS NULL OR :uses_journal) AND (has_attachments = 0 OR :deletes_attachments);

-- name: successor_replace
-- params: seq, name, version, rank, header, body, at, delay, max_wait, group, uses_journal
-- params: deletes_attachments, tracked, queue
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {replace_payload}
WHERE seq = :seq AND queue = :queue AND key_state = {KEY_SUCCESSOR}
    AND (group_name IS NULL OR :uses_journal) AND (has_attachments = 0 OR :deletes_attachments);

-- name: successor_get
-- params: queue, key
SELECT seq, available_at, id FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
WHERE queue = :queue AND unique_key = :key AND key_state = {KEY_SUCCESSOR};

-- name: successor_promote
-- params: seq, uses_journal
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET key_state = {KEY_OWNER},
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {match_new_state}
WHERE seq = :seq AND key_state = {KEY_SUCCESSOR} AND (group_name IS NULL OR :uses_journal);

-- name: successors_without_owner
-- Finds successors that would wait forever, for example because the owner was deleted by hand.
SELECT s.queue, s.unique_key FROM jobqueue_job s FORCE INDEX (jobqueue_job_state)
WHERE s.state_or_worker = {STATE_SUCCESSOR} AND NOT {key_has_owner(s)}
LIMIT 32;

-- SPDX-License-Identifier: MIT
--
-- Inserting jobs, and replacing the job that owns a unique key (push.c, unique.c).
--
-- A successor is a job that waits for a reserved job to release its unique key. `rank` encodes the
-- priority. A section in [brackets] is repeated for each job. `key_state` says whether a job owns
-- its unique key or waits for it; NULL means neither. `deadline_base` is the time from which
-- relative deadlines, such as the expiry, count.

-- fragment: job_columns
id, queue, name, version, `rank`, unique_key, header, body, enqueued_at, deadline_base, key_state,
available_at

-- fragment: job_values
-- In VALUES, a column name stands for the value given to that column earlier in the same row. The
-- last value therefore sets deadline_base to enqueued_at.
:id, :queue, :name, :version, :rank, :key, :header, :body, {now}, enqueued_at

-- fragment: new_key_state
IF(unique_key IS NULL, NULL, {KEY_OWNER})

-- fragment: due_time
GREATEST(enqueued_at, IF(:at > 0, :at, enqueued_at + :delay))

-- fragment: may_insert
-- False if the connection's cached capacities are stale or the server is read-only. The state is
-- then NULL, which makes the INSERT fail with MYSQL_NULL_NOT_ALLOWED.
{capacity_version} = :capacity_version AND NOT {is_read_only}

-- name: insert_ready
-- params: id, queue, name, version, rank, key, header, body
INSERT INTO jobqueue_job ({job_columns})
VALUES [({job_values}, {new_key_state}, enqueued_at),];

-- name: insert_ready_validated
-- params: id, queue, name, version, rank, key, header, body, at, delay, capacity_version
INSERT INTO jobqueue_job ({job_columns}, state_or_worker)
VALUES [({job_values}, {new_key_state}, enqueued_at, IF({may_insert}, {STATE_READY}, NULL)),];

-- name: insert_scheduled
-- params: id, queue, name, version, rank, key, header, body, at, delay
INSERT INTO jobqueue_job ({job_columns}, state_or_worker, due)
VALUES [({job_values}, {new_key_state}, {due_time},
    IF(available_at > enqueued_at, {STATE_DELAYED}, {STATE_READY}),
    IF(available_at > enqueued_at, available_at, NULL)),];

-- name: insert_scheduled_validated
-- params: id, queue, name, version, rank, key, header, body, at, delay, capacity_version
INSERT INTO jobqueue_job ({job_columns}, state_or_worker, due)
VALUES [({job_values}, {new_key_state}, {due_time},
    IF({may_insert}, IF(available_at > enqueued_at, {STATE_DELAYED}, {STATE_READY}), NULL),
    IF(available_at > enqueued_at, available_at, NULL)),];

-- name: insert_all_columns
-- For jobs that need any of the last four parameters. Other jobs are spared these columns.
-- params: id, queue, name, version, rank, key, header, body, at, delay, capacity_version
-- params: group, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job ({job_columns}, group_name, journaled, tracked, dedup_ms,
    state_or_worker, due, block_key)
VALUES [({job_values}, {new_key_state}, {due_time}, :group, :journaled, :tracked, :dedup_ms,
    IF({may_insert}, IF(available_at > enqueued_at, {STATE_DELAYED}, {ready_or_blocked}), NULL),
    IF(available_at > enqueued_at, available_at, NULL), {new_block_key}),];

-- name: insert_successor
-- The INSERT fails, like those that use `may_insert`, if the cached capacities are stale.
-- params: id, queue, name, version, rank, key, header, body, at, delay, capacity_version
-- params: group, journaled, tracked, dedup_ms
INSERT INTO jobqueue_job ({job_columns}, group_name, tracked, dedup_ms, state_or_worker)
VALUES ({job_values}, {KEY_SUCCESSOR}, {due_time}, :group, :tracked, :dedup_ms,
    IF({capacity_version} = :capacity_version, {STATE_SUCCESSOR}, NULL));

-- fragment: is_expired
-- Whether the retention of a done or dead job has ended. Its id is then free for reuse, even before
-- maintenance deletes the row.
(IF(state_or_worker = {STATE_DONE}, due, keep_until) <= {now} IS TRUE)

-- name: id_lookup
-- Returns no row if the id is unused, the seq of an expired job, or 0 for any other job. The second
-- column tells whether deleting the job must be reported in the journal.
-- params: id
SELECT IF({is_expired}, seq, 0), journaled AND state_or_worker = {STATE_DEAD}
FROM jobqueue_job WHERE id = :id;

-- name: expired_job_delete
-- params: seq
{delete_jobs} WHERE seq = :seq AND {is_expired};

-- name: key_owner_get
-- params: queue, key
SELECT id FROM jobqueue_job WHERE queue = :queue AND unique_key = :key AND key_state = {KEY_OWNER};

-- name: key_jobs_get
-- The owner and the successor of a key. The last column is how long the job has been ready.
-- params: queue, key
SELECT seq, key_state, state_or_worker, id, group_name IS NOT NULL, has_attachments,
    IF(state_or_worker < {STATE_SUCCESSOR}, {now} - available_at, 0)
FROM jobqueue_job FORCE INDEX (jobqueue_job_unique)
WHERE queue = :queue AND unique_key = :key AND key_state IN ({KEY_OWNER}, {KEY_SUCCESSOR})
ORDER BY key_state;

-- name: key_owner_lock
-- params: seq, queue
SELECT state_or_worker >= {FIRST_WORKER} OR has_attachments
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq = :seq AND queue = :queue AND key_state = {KEY_OWNER} FOR UPDATE;

-- name: key_owner_flag_successor
-- params: seq
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET has_successor = 1 WHERE seq = :seq;

-- fragment: replaced_due_time
-- Replacements can postpone a job by at most :max_wait after its original push (0: no limit).
GREATEST({now}, LEAST(
    IF(:at > 0, :at, {now} + :delay),
    IF(:max_wait > 0, enqueued_at + :max_wait, 9223372036854775807)))

-- fragment: replace_payload
name = :name, version = :version, `rank` = :rank, body = :body, result = NULL,
header = :header, tracked = (tracked OR :tracked), available_at = {replaced_due_time},
group_name = :group, admission = 0, {reset_counters}

-- fragment: group_is_expected
-- A concurrent replacement may give the job a group. The statement must then not change the job,
-- unless the caller is prepared to report that in the journal.
(group_name IS NULL OR :uses_journal)

-- fragment: attachments_are_expected
-- Likewise, the job may have received its first attachment since the caller looked it up.
(has_attachments = 0 OR :deletes_attachments)

-- name: key_owner_replace
-- Matches no row if the owner is no longer waiting.
-- params: seq, name, version, rank, header, body, at, delay, max_wait, group, uses_journal
-- params: deletes_attachments, tracked, queue
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {replace_payload},
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {match_new_state}
WHERE seq = :seq AND queue = :queue AND key_state = {KEY_OWNER} AND state_or_worker < {FIRST_WORKER}
    AND {group_is_expected} AND {attachments_are_expected};

-- name: successor_replace
-- params: seq, name, version, rank, header, body, at, delay, max_wait, group, uses_journal
-- params: deletes_attachments, tracked, queue
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {replace_payload}
WHERE seq = :seq AND queue = :queue AND key_state = {KEY_SUCCESSOR}
    AND {group_is_expected} AND {attachments_are_expected};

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
WHERE seq = :seq AND key_state = {KEY_SUCCESSOR} AND {group_is_expected};

-- name: successors_without_owner
SELECT s.queue, s.unique_key FROM jobqueue_job s FORCE INDEX (jobqueue_job_state)
WHERE s.state_or_worker = {STATE_SUCCESSOR} AND NOT {key_has_owner(s)}
LIMIT 32;

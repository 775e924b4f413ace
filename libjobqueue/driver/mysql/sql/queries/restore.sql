-- SPDX-License-Identifier: MIT
--
-- Inserts jobs exactly as another store has returned them, when a store is copied (restore.c). Most
-- columns are copied. The last eight exist only in this driver and are derived from the job's
-- state. common.sql explains the notation, and ../schema.sql the columns.

-- name: jobs_restore
-- The row in [brackets] is repeated for each job. A value can refer to the columns before it.
-- params: id, name, unique_key, group_name, header, body, awaited, error, result
-- params: deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for
-- params: fence, enqueued_at, deadline_base, suspensions, state, rank, version, available_at
-- params: died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked, dedup_ms
-- params: unique_role, goes_first, has_attachments, queue, history
INSERT INTO jobqueue_job (
    queue, id, name, unique_key, group_name, header, body, awaited, error, result, history,
    {counter_columns}, `rank`, version, available_at, died_at, reason, rescued, cancel, admission,
    journaled, tracked, dedup_ms, has_attachments, key_state, has_successor, state_or_worker, due,
    due_state, keep_until, block_key, category
) VALUES [(
    :queue, :id, :name, :unique_key, :group_name, :header, :body, :awaited, :error, :result,
    :history, :deliveries, :failures, :crashes, :releases, :stalls, :snoozes, :snoozed_since,
    :snoozed_for, :fence, :enqueued_at, :deadline_base, :suspensions, :rank, :version,
    :available_at, :died_at, :reason, :rescued, :cancel, :admission, :journaled, :tracked,
    :dedup_ms, :has_attachments,
    -- key_state: whether the job owns its unique key or waits for it
    CASE :unique_role WHEN {UNIQUE_OWNER} THEN {KEY_OWNER}
        WHEN {UNIQUE_SUCCESSOR} THEN {KEY_SUCCESSOR} END,
    -- has_successor: set for every owner, because a job that waits for its key is restored later
    key_state <=> {KEY_OWNER},
    -- state_or_worker: the stored form of the API's state; no restored job is reserved
    CASE :state WHEN {READY} THEN IF(rescued, {STATE_RESCUED}, {STATE_READY})
        WHEN {DELAYED} THEN IF(key_state = {KEY_SUCCESSOR}, {STATE_SUCCESSOR}, {STATE_DELAYED})
        WHEN {BLOCKED} THEN {STATE_BLOCKED} WHEN {DONE} THEN {STATE_DONE} ELSE {STATE_DEAD} END,
    -- due: when a delayed job becomes ready, a done job expires, or a dead job died
    CASE state_or_worker WHEN {STATE_DELAYED} THEN available_at WHEN {STATE_DONE} THEN :keep_until
        WHEN {STATE_DEAD} THEN died_at END,
    -- due_state: which of those times `due` is; STATE_DELAYED is also the default
    CASE WHEN due IS NULL THEN {STATE_DELAYED}
        WHEN :state = {DEAD} AND reason = {REASON_CANCELLED} THEN {DUE_CANCELLED}
        ELSE state_or_worker END,
    -- keep_until: when a dead job expires
    IF(state_or_worker = {STATE_DEAD} AND :keep_until > 0, :keep_until, NULL),
    -- block_key: sorts jobs that wait for a limit by group; without the zero byte, a job is first
    IF(state_or_worker = {STATE_BLOCKED}, CONCAT(group_name, IF(:goes_first, X'', X'00')), X''),
    -- category: lets an index find cancelled and retrying jobs
    CASE due_state WHEN {DUE_CANCELLED} THEN {CATEGORY_CANCELLED}
        WHEN {STATE_DELAYED} THEN {category_of_waiting_job} ELSE {CATEGORY_OTHER} END
),];

-- name: restored_seqs_get
-- Returns the new primary keys, in the order in which the jobs were inserted.
-- params: ids
SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_id) WHERE id IN (:ids) ORDER BY seq;

-- SPDX-License-Identifier: MIT
--
-- Inserting jobs that were read from another store.
--
-- Most columns are copied. Those that exist only in this driver are derived from :state, the state
-- that the API reports. No restored job is reserved. For example:
--
--   :state    state_or_worker   due            due_state
--   READY     STATE_READY       NULL           STATE_DELAYED (the column's default)
--   DELAYED   STATE_DELAYED     available_at   STATE_DELAYED
--   DONE      STATE_DONE        :keep_until    STATE_DONE

-- name: jobs_restore
-- A value can refer to the columns before it.
-- params: id, name, unique_key, group_name, header, body, awaited, error, result
-- params: deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for
-- params: due_since, fence, enqueued_at, deadline_base, suspensions, state, rank, version
-- params: available_at, died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked
-- params: dedup_ms, unique_role, goes_first, has_attachments, queue, history
INSERT INTO jobqueue_job (
    -- Copied from the parameters of the same names:
    queue, id, name, unique_key, group_name,
    header, body, awaited, error, result, history,
    deliveries, failures, crashes, releases, stalls,
    snoozes, snoozed_since, snoozed_for, due_since,
    fence, enqueued_at, deadline_base, suspensions,
    `rank`, version, available_at, died_at, reason,
    rescued, cancel, admission, journaled, tracked, dedup_ms, has_attachments,
    -- Derived:
    key_state, has_successor, state_or_worker, due, due_state, keep_until, block_key, category
) VALUES [(
    :queue, :id, :name, :unique_key, :group_name,
    :header, :body, :awaited, :error, :result, :history,
    :deliveries, :failures, :crashes, :releases, :stalls,
    :snoozes, :snoozed_since, :snoozed_for, :due_since,
    :fence, :enqueued_at, :deadline_base, :suspensions,
    :rank, :version, :available_at, :died_at, :reason,
    :rescued, :cancel, :admission, :journaled, :tracked, :dedup_ms, :has_attachments,

    -- key_state
    CASE :unique_role
        WHEN {UNIQUE_OWNER} THEN {KEY_OWNER}
        WHEN {UNIQUE_SUCCESSOR} THEN {KEY_SUCCESSOR}
    END,

    -- has_successor: set for every owner, because a successor may be restored later. If none is,
    -- the flag only costs a lookup when the owner ends.
    IF(key_state = {KEY_OWNER}, 1, 0),

    -- state_or_worker
    CASE :state
        WHEN {READY} THEN IF(rescued, {STATE_RESCUED}, {STATE_READY})
        WHEN {DELAYED} THEN IF(key_state = {KEY_SUCCESSOR}, {STATE_SUCCESSOR}, {STATE_DELAYED})
        WHEN {BLOCKED} THEN {STATE_BLOCKED}
        WHEN {DONE} THEN {STATE_DONE}
        ELSE {STATE_DEAD}
    END,

    -- due
    CASE state_or_worker
        WHEN {STATE_DELAYED} THEN available_at
        WHEN {STATE_DONE} THEN :keep_until
        WHEN {STATE_DEAD} THEN died_at
    END,

    -- due_state
    CASE
        WHEN due IS NULL THEN {STATE_DELAYED}
        WHEN :state = {DEAD} AND reason = {REASON_CANCELLED} THEN {DUE_CANCELLED}
        ELSE state_or_worker
    END,

    -- keep_until
    IF(state_or_worker = {STATE_DEAD} AND :keep_until > 0, :keep_until, NULL),

    -- block_key
    CASE
        WHEN state_or_worker <> {STATE_BLOCKED} THEN X''
        WHEN :goes_first THEN group_name
        ELSE CONCAT(group_name, X'00')
    END,

    -- category
    CASE due_state
        WHEN {DUE_CANCELLED} THEN {CATEGORY_CANCELLED}
        WHEN {STATE_DELAYED} THEN {category_of_waiting_job}
        ELSE {CATEGORY_OTHER}
    END
),];

-- name: restored_seqs_get
-- Returns the new primary keys, in the order in which the jobs were inserted.
-- params: ids
SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_id) WHERE id IN (:ids) ORDER BY seq;

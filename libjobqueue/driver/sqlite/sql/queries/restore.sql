-- SPDX-License-Identifier: MIT
--
-- Inserting jobs that were read from another store, and the unprocessed job events of its journal
-- (see restore.c). ../schema/ describes the columns. All SQL drivers share the parameter lists,
-- so some parameters are not used here.

-- name: restore_job
-- The column `state` only distinguishes DONE, DEAD and LIVE. The caller adds a LIVE job to the
-- table of ready, delayed or blocked jobs. :unique_role says whether the job owns its unique key,
-- waits for it (a successor), or has released it. A job without a key gets KEY_OWNED, the column's
-- default.
-- params: id, name, unique_key, group_name, header, body, awaited, error, result
-- params: deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for
-- params: fence, enqueued_at, deadline_base, suspensions, state, rank, version, available_at
-- params: died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked, dedup_ms
-- params: unique_role, goes_first, has_attachments, queue, has_detail
INSERT INTO jobqueue_job (
    queue, id, name, unique_key, group_name, header, body, awaited, deliveries, failures, crashes,
    releases, stalls, snoozes, snoozed_since, snoozed_for, fence, enqueued_at, deadline_base,
    suspensions, rank, version, available_at, reason, rescued, cancel, admission, journaled,
    tracked, dedup_ms, has_attachments, has_detail, state, died_at, keep_until, key_state
) VALUES (
    :queue, :id, :name, :unique_key, :group_name, :header, :body, :awaited, :deliveries, :failures,
    :crashes, :releases, :stalls, :snoozes, :snoozed_since, :snoozed_for, :fence, :enqueued_at,
    :deadline_base, :suspensions, :rank, :version, :available_at, :reason, :rescued, :cancel,
    :admission, :journaled, :tracked, :dedup_ms, :has_attachments, :has_detail,
    iif(:state IN ({DONE}, {DEAD}), :state, {LIVE}), iif(:state = {DEAD}, :died_at, NULL),
    nullif(:keep_until, 0),
    CASE WHEN :unique_role = {UNIQUE_SUCCESSOR} THEN {KEY_AWAITED}
        WHEN :unique_role = {UNIQUE_OWNER} OR :unique_key IS NULL THEN {KEY_OWNED}
        ELSE {KEY_RELEASED} END);

-- name: restore_entry
-- Copies one event into the journal, the log from which limits and batches are updated.
-- params: group_name, id, header, data, kind, old_admission, new_admission, event, reason
-- params: job_count, mark, queue
INSERT INTO jobqueue_journal (queue, group_name, job_id, header, data, kind, old_admission,
    new_admission, event, reason, job_count, mark)
VALUES (:queue, :group_name, :id, :header, :data, :kind, :old_admission, :new_admission, :event,
    :reason, :job_count, :mark);

-- name: restore_arrival
-- An arrival is an event that counts the jobs of a group that have begun to wait for a limit.
-- params: group_name, id, header, data, kind, old_admission, new_admission, event, reason
-- params: job_count, mark, queue
INSERT INTO jobqueue_arrival (queue, group_name, job_count) VALUES (:queue, :group_name, :job_count)
ON CONFLICT (queue, group_name) DO UPDATE SET job_count = job_count + :job_count;

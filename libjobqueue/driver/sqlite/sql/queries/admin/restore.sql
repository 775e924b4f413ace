-- SPDX-License-Identifier: MIT
--
-- Inserting jobs and journal entries that were read from another store. All SQL drivers share the
-- parameter lists, so some parameters are not used here.

-- fragment: stored_state
CASE WHEN :state IN ({DONE}, {DEAD}) THEN :state ELSE {LIVE} END

-- fragment: stored_died_at
CASE WHEN :state = {DEAD} THEN :died_at END

-- fragment: stored_key_state
CASE
    WHEN :unique_role = {UNIQUE_SUCCESSOR} THEN {KEY_AWAITED}
    WHEN :unique_role = {UNIQUE_OWNER} THEN {KEY_OWNED}
    WHEN :unique_key IS NULL THEN {KEY_OWNED} -- the column's default
    ELSE {KEY_RELEASED}
END

-- name: restore_job
-- The first four values are converted. Every other column gets the parameter of the same name.
-- params: id, name, unique_key, group_name, header, body, awaited, error, result
-- params: deliveries, failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for
-- params: due_since, fence, enqueued_at, deadline_base, suspensions, state, rank, version
-- params: available_at, died_at, keep_until, reason, rescued, cancel, admission, journaled, tracked
-- params: dedup_ms, unique_role, goes_first, has_attachments, queue, has_detail
INSERT INTO jobqueue_job (
    state, died_at, key_state, keep_until,
    queue, id, name, version, header, body,
    rank, unique_key, group_name, journaled, tracked, dedup_ms,
    enqueued_at, available_at, deadline_base,
    deliveries, fence, failures, crashes, releases, suspensions, stalls,
    snoozes, snoozed_since, snoozed_for, due_since,
    reason, rescued, cancel, admission, awaited, has_attachments, has_detail
) VALUES (
    {stored_state}, {stored_died_at}, {stored_key_state}, nullif(:keep_until, 0),
    :queue, :id, :name, :version, :header, :body,
    :rank, :unique_key, :group_name, :journaled, :tracked, :dedup_ms,
    :enqueued_at, :available_at, :deadline_base,
    :deliveries, :fence, :failures, :crashes, :releases, :suspensions, :stalls,
    :snoozes, :snoozed_since, :snoozed_for, :due_since,
    :reason, :rescued, :cancel, :admission, :awaited, :has_attachments, :has_detail
);

-- name: restore_entry
-- params: group_name, job_id, header, data, kind, old_admission, new_admission, event, reason
-- params: job_count, mark, queue
INSERT INTO jobqueue_journal (
    queue, group_name, job_id, header, data, kind,
    old_admission, new_admission, event, reason, job_count, mark
) VALUES (
    :queue, :group_name, :job_id, :header, :data, :kind,
    :old_admission, :new_admission, :event, :reason, :job_count, :mark
);

-- name: restore_arrival
-- params: group_name, job_id, header, data, kind, old_admission, new_admission, event, reason
-- params: job_count, mark, queue
INSERT INTO jobqueue_arrival (queue, group_name, job_count) VALUES (:queue, :group_name, :job_count)
ON CONFLICT (queue, group_name) DO UPDATE SET job_count = job_count + :job_count;

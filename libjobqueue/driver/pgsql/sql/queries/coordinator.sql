-- SPDX-License-Identifier: MIT
--
-- Calls of the coordinator's stored functions, which describe the parameters.

-- name: kv_read
-- params: queue, claim, claim_ms, force, keys, range_starts, range_ends, range_limits
-- params: max_entries, max_arrivals, arrivals_after, max_bytes
SELECT * FROM @.kv_read(
    :queue,
    :claim, :claim_ms, :force,
    :keys, :range_starts, :range_ends, :range_limits,
    :max_entries, :max_arrivals, :arrivals_after, :max_bytes);

-- name: peek
-- params: queue, lanes, limits, below_priority, with_bodies
SELECT * FROM @.peek(:queue, :lanes, :limits, :below_priority, :with_bodies);

-- fragment: commit_arguments
:queue,
:claim,
:wake_at, :flags,
:keys, :values,
:entry_kinds, :entry_txids, :entry_seqs, :messages,
:admit_groups, :admit_counts, :admit_marks, :admit_flags,
:must_fit,
:ids, :queues, :names, :versions, :ranks, :delays, :times, :unique_keys, :headers, :bodies,
:max_waits, :groups, :push_flags, :dedups_ms,
:expected_key, :expected_value,
:no_wait, {LISTEN}

-- name: kv_commit
-- params: queue, claim, wake_at, flags, keys, values, entry_kinds, entry_txids, entry_seqs
-- params: messages, admit_groups, admit_counts, admit_marks, admit_flags, must_fit
-- params: ids, queues, names, versions, ranks, delays, times, unique_keys, headers, bodies
-- params: max_waits, groups, push_flags, dedups_ms, expected_key, expected_value, no_wait
SELECT * FROM @.kv_commit({commit_arguments});

-- name: kv_commit_with_moves
-- params: queue, claim, wake_at, flags, keys, values, entry_kinds, entry_txids, entry_seqs
-- params: messages, admit_groups, admit_counts, admit_marks, admit_flags, must_fit
-- params: ids, queues, names, versions, ranks, delays, times, unique_keys, headers, bodies
-- params: max_waits, groups, push_flags, dedups_ms, expected_key, expected_value, no_wait
-- params: seqs, old_lanes, old_times, old_flags, new_lanes, new_times, new_flags, go_first
SELECT * FROM @.kv_commit({commit_arguments},
    :seqs, :old_lanes, :old_times, :old_flags,
    :new_lanes, :new_times, :new_flags, :go_first);

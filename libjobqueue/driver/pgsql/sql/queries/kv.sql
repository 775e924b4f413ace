-- SPDX-License-Identifier: MIT
--
-- Calls of the stored functions in ../functions/kv.sql, which describes their parameters.

-- name: kv_read
-- params: queue, claim, claim_ms, force, keys, range_starts, range_ends, range_limits
-- params: max_entries, max_arrivals, arrivals_after, max_bytes
SELECT * FROM @.kv_read(
    :queue, :claim, :claim_ms, :force, :keys, :range_starts, :range_ends, :range_limits,
    :max_entries, :max_arrivals, :arrivals_after, :max_bytes);

-- name: kv_commit
-- params: queue, claim, wake_at, flags, keys, values, entry_kinds, entry_txids, entry_seqs
-- params: messages, admit_groups, admit_counts, admit_marks, admit_flags, must_fit
-- params: ids, queues, names, versions, ranks, delays, times, unique_keys, headers, bodies
-- params: max_waits, groups, push_flags, dedups_ms, expected_key, expected_value, no_wait
SELECT * FROM @.kv_commit(
    :queue, :claim, :wake_at, :flags, :keys, :values, :entry_kinds, :entry_txids, :entry_seqs,
    :messages, :admit_groups, :admit_counts, :admit_marks, :admit_flags, :must_fit,
    :ids, :queues, :names, :versions, :ranks, :delays, :times, :unique_keys, :headers, :bodies,
    :max_waits, :groups, :push_flags, :dedups_ms, :expected_key, :expected_value, :no_wait);

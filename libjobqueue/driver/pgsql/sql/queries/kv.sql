-- SPDX-License-Identifier: MIT
--
-- The statements of a queue's "coordinator", the code that applies concurrency and rate limits,
-- fires schedules, and advances chains and batches (doc/internals/coordination.md).
--
-- One run reads its key-value state and the new job events with kv_read, may look at waiting jobs
-- with peek, and stores its decisions with kv_commit. Each calls the stored function of that name
-- in ../functions/, which describes the parameters in full.
--
-- Jobs wait for limits by group, such as a customer. A "lane" is a group, or a part of one that is
-- set aside so that it does not hold up the rest, such as the jobs with a paused name.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: kv_read
-- params: queue, claim, claim_ms, force, keys, range_starts, range_ends, range_limits
-- params: max_entries, max_arrivals, arrivals_after, max_bytes
SELECT * FROM @.kv_read(
    :queue,
    -- Lock the coordinator for :claim_ms with the random token :claim, unless that is 0.
    :claim, :claim_ms, :force,
    -- The keys and ranges of keys to read.
    :keys, :range_starts, :range_ends, :range_limits,
    -- How many events to read. An "arrival" is the event that jobs have begun to wait in a group.
    :max_entries, :max_arrivals, :arrivals_after, :max_bytes);

-- name: peek
-- Returns the first :limits[i] jobs of each of :lanes. If the lane is NULL, it instead returns jobs
-- that have passed their limits, are still ready, and have a priority less than :below_priority.
-- params: queue, lanes, limits, below_priority, with_bodies
SELECT * FROM @.peek(:queue, :lanes, :limits, :below_priority, :with_bodies);

-- fragment: commit_arguments
:queue,
-- The token that kv_read was given.
:claim,
-- When the coordinator must next run, and the queue's JOBQ_QUEUE_* flags.
:wake_at, :flags,
-- The keys to write.
:keys, :values,
-- The processed events to delete, and the messages to leave for a later run.
:entry_kinds, :entry_txids, :entry_seqs, :messages,
-- How many waiting jobs of which groups become ready.
:admit_groups, :admit_counts, :admit_marks, :admit_flags,
-- Fail unless the queue has room for this many jobs.
:must_fit,
-- The jobs to push, as for push_batch in push.sql.
:ids, :queues, :names, :versions, :ranks, :delays, :times, :unique_keys, :headers, :bodies,
:max_waits, :groups, :push_flags, :dedups_ms,
-- Fail unless this key is missing or still has this value.
:expected_key, :expected_value,
-- Fail instead of waiting for a locked row.
:no_wait

-- name: kv_commit
-- params: queue, claim, wake_at, flags, keys, values, entry_kinds, entry_txids, entry_seqs
-- params: messages, admit_groups, admit_counts, admit_marks, admit_flags, must_fit
-- params: ids, queues, names, versions, ranks, delays, times, unique_keys, headers, bodies
-- params: max_waits, groups, push_flags, dedups_ms, expected_key, expected_value, no_wait
SELECT * FROM @.kv_commit({commit_arguments});

-- name: kv_commit_with_moves
-- A kv_commit that also moves jobs to other lanes.
-- params: queue, claim, wake_at, flags, keys, values, entry_kinds, entry_txids, entry_seqs
-- params: messages, admit_groups, admit_counts, admit_marks, admit_flags, must_fit
-- params: ids, queues, names, versions, ranks, delays, times, unique_keys, headers, bodies
-- params: max_waits, groups, push_flags, dedups_ms, expected_key, expected_value, no_wait
-- params: seqs, old_lanes, old_times, old_flags, new_lanes, new_times, new_flags, go_first
SELECT * FROM @.kv_commit({commit_arguments},
    -- The jobs' primary keys, and where peek has found them.
    :seqs, :old_lanes, :old_times, :old_flags,
    -- Where they go, and whether to the front of the lane.
    :new_lanes, :new_times, :new_flags, :go_first);

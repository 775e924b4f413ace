-- SPDX-License-Identifier: MIT
--
-- Writes and reads the activity log, which holds the dashboard's time series and recent jobs. Each
-- query calls a stored function in ../functions/, which describes the parameters in full.
--
-- An entry's `kind` determines what its four sums and its peak measure (core/activity.h). Its
-- `weight`, usually 1, is what it counts towards the log's size limits.
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: add_activity
-- Adds many entries. :numbers has the numeric columns of one entry after the other.
-- params: queues, labels, data, numbers
SELECT @.add_activity(:queues, :labels, :data, :numbers);

-- name: get_activity
-- Reads entries up to a total of :weight.
-- params: kind, queue, since, weight, before
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM @.get_activity(:kind, :queue, :since, :weight, :before);

-- name: pop_activity
-- Removes and returns entries up to a total of :weight.
-- params: kind, queue, weight, max_entries
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM @.pop_activity(:kind, :queue, :weight, :max_entries);

-- name: trim_activity
-- Deletes entries that are older than :since, or exceed a total of :weight.
-- params: kind, queue, since, weight, max_expired
SELECT @.trim_activity(:kind, :queue, :since, :weight, :max_expired);

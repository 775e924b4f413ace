-- SPDX-License-Identifier: MIT
--
-- Reads the newest entries of the activity log, until their weights add up to ARGV[4].
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  kind of entry (JOBQ_ACTIVITY_*)
--   ARGV[2]  queue name, or "" for all queues
--   ARGV[3]  start of the time range (inclusive)
--   ARGV[4]  total weight of the entries to return
--   ARGV[5]  end of the time range (exclusive)
--
-- Returns one list per entry: queue name, label, time, weight, four sums, peak, data.

--- @include "includes/activity"

local kind, name, since, weight, before = unpack(ARGV)
local ids = newest_activity_ids(activity_index_key(kind, name), since, before, weight)

return read_activity_entries(kind, ids)

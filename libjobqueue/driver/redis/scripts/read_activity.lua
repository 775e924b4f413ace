-- SPDX-License-Identifier: MIT
--
-- Reads the newest entries of the activity log. Workers record what they have done in this log, and
-- an entry's weight is how much it counts towards a limit (includes/activity.lua).
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind of entry (JOBQ_ACTIVITY_*)
--   ARGV[2]  queue name, or "" for all queues
--   ARGV[3]  earliest time
--   ARGV[4]  total weight of the entries to return
--   ARGV[5]  time from which entries are skipped
--
-- Returns one list per entry: queue name, label, time, weight, four sums, peak, data.

--- @include "includes/activity"

local kind, name, since, weight, before = unpack(ARGV)
local ids = newest_activity(activity_index(kind, name), since, before, weight)

return read_activity_entries(kind, ids)

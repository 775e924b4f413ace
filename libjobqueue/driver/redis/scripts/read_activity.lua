-- SPDX-License-Identifier: MIT
--
-- Reads the newest entries of the activity log.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind
--   ARGV[2]  queue name, or "" for all queues
--   ARGV[3]  earliest time
--   ARGV[4]  weight
--   ARGV[5]  time from which entries are skipped
--
-- Returns one list per entry: queue name, label, time, weight, four sums, peak, data.

--- @include "includes/activity"

local kind, name, since, weight, before = unpack(ARGV)
local ids = newest_activity(activity_index(kind, name), since, before, weight)

return read_activity_entries(kind, ids)

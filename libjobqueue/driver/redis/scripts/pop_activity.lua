-- SPDX-License-Identifier: MIT
--
-- Deletes a queue's oldest entries of the activity log. Workers record what they have done in this
-- log, and an entry's weight is how much it counts towards a limit (includes/activity.lua).
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind of entry (JOBQ_ACTIVITY_*)
--   ARGV[2]  queue name
--   ARGV[3]  unused; the first four arguments are those of read_activity.lua
--   ARGV[4]  total weight of the entries to delete
--   ARGV[5]  maximum number of entries
--
-- Returns the entries as read_activity.lua does, but with empty data.

--- @include "includes/activity"
--- @include "includes/base"

local kind, name, _, weight, max_entries = unpack(ARGV)
local ids = first_activity(call('ZRANGE', activity_index(kind, name), 0, max_entries - 1), weight)
local entries = read_activity_entries(kind, ids)

delete_activity(kind, ids)
for _, entry in ipairs(entries) do
    entry[#entry] = ''
end
return entries

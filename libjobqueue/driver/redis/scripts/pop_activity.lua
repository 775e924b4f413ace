-- SPDX-License-Identifier: MIT
--
-- Deletes a queue's oldest entries of the activity log.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind
--   ARGV[2]  queue name
--   ARGV[3]  ignored
--   ARGV[4]  weight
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

-- SPDX-License-Identifier: MIT
--
-- Reads the newest entries of the activity log.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind
--   ARGV[2]  queue name, or "" for all queues
--   ARGV[3]  earliest time
--   ARGV[4]  weight
--
-- Returns one list per entry: queue name, label, time, weight, four sums, peak, data.

--- @include "includes/activity"

local kind, reply = ARGV[1], {}

for _, id in ipairs(newest_activity(activity_index(kind, ARGV[2]), ARGV[3], ARGV[4])) do
    local weight, at, name, label = parse_activity_id(id)
    local value = read_activity_value(kind, id)
    if value[1] then
        reply[#reply + 1] = {name, label, at, weight, unpack(value)}
    end
end
return reply

-- SPDX-License-Identifier: MIT
--
-- Deletes old entries of the activity log, and those of a queue that exceed a weight. Workers
-- record what they have done in this log, and an entry's weight is how much it counts towards a
-- limit (includes/activity.lua).
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind of entry (JOBQ_ACTIVITY_*)
--   ARGV[2]  queue name, or "" for none
--   ARGV[3]  earliest time
--   ARGV[4]  total weight of the entries to keep
--   ARGV[5]  maximum number of old entries to delete
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"

local kind, name, since, weight, max_expired = unpack(ARGV)
local all = activity_index(kind, '')

delete_activity(kind, call('ZRANGEBYSCORE', all, '-inf', '(' .. since, 'LIMIT', 0, max_expired))
if name ~= '' then
    local index = activity_index(kind, name)
    local kept = newest_activity(index, since, '+inf', weight)
    delete_activity(kind, call('ZRANGE', index, #kept, -1, 'REV'))
end

-- SPDX-License-Identifier: MIT
--
-- Trims the activity log, the statistics and job history that workers keep for monitoring
-- (includes/activity.lua). It first deletes the old entries of all queues. It then limits the size
-- of one queue's log: each entry has a weight, usually 1, and only the newest entries are kept,
-- until their weights add up to ARGV[4].
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind of entry (JOBQ_ACTIVITY_*)
--   ARGV[2]  the queue whose log is limited, or '' to delete only old entries
--   ARGV[3]  entries before this time are old
--   ARGV[4]  total weight of the entries to keep
--   ARGV[5]  maximum number of old entries to delete
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"

local kind, name, since, weight, max_expired = unpack(ARGV)
local all_queues = activity_index_key(kind, '')

delete_activity(kind,
    call('ZRANGEBYSCORE', all_queues, '-inf', '(' .. since, 'LIMIT', 0, max_expired))
if name ~= '' then
    local index = activity_index_key(kind, name)
    local kept = newest_activity_ids(index, since, '+inf', weight)
    delete_activity(kind, call('ZRANGE', index, #kept, -1, 'REV'))
end

-- SPDX-License-Identifier: MIT
--
-- Deletes the old entries of the activity log, and then limits the weight of one queue's entries.
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  kind of entry (JOBQ_ACTIVITY_*)
--   ARGV[2]  the queue whose log is limited, or '' to delete only old entries
--   ARGV[3]  entries before this time are old
--   ARGV[4]  total weight of the entries to keep
--   ARGV[5]  maximum number of old entries to delete
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"

local kind = ARGV[1]
local name = ARGV[2]
local since = ARGV[3]
local kept_weight = ARGV[4]
local max_old = ARGV[5]

local index_of_all = activity_index_key(kind, '')
local old_ids = call('ZRANGEBYSCORE', index_of_all, '-inf', '(' .. since, 'LIMIT', 0, max_old)
delete_activity(kind, old_ids)

if name ~= '' then
    local index = activity_index_key(kind, name)
    local kept_ids = newest_activity_ids(index, since, '+inf', kept_weight)
    local excess_ids = call('ZRANGE', index, #kept_ids, -1, 'REV')
    delete_activity(kind, excess_ids)
end

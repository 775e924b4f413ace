-- SPDX-License-Identifier: MIT
--
-- Deletes old entries of the activity log, and those of a queue that exceed a weight.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV[1]  kind
--   ARGV[2]  queue name, or "" for none
--   ARGV[3]  earliest time
--   ARGV[4]  weight
--   ARGV[5]  maximum number of old entries to delete
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"

local kind, name, since, weight, max_expired = unpack(ARGV)
local all = activity_index(kind, '')

local function delete_entries(ids)
    for _, id in ipairs(ids) do
        local _, _, its_queue = parse_activity_id(id)
        call('HDEL', activity_values(kind), id)
        call('ZREM', all, id)
        call('ZREM', activity_index(kind, its_queue), id)
    end
end

delete_entries(call('ZRANGEBYSCORE', all, '-inf', '(' .. since, 'LIMIT', 0, max_expired))
if name ~= '' then
    local index = activity_index(kind, name)
    delete_entries(call('ZRANGE', index, #newest_activity(index, since, weight), -1, 'REV'))
end

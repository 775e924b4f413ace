-- SPDX-License-Identifier: MIT
--
-- Deletes and returns a queue's oldest entries of the activity log, until their weights add up to
-- ARGV[4].
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  kind of entry (JOBQ_ACTIVITY_*)
--   ARGV[2]  queue name
--   ARGV[3]  unused; the first four arguments are those of read_activity.lua
--   ARGV[4]  total weight of the entries to delete
--   ARGV[5]  maximum number of entries
--
-- Returns the entries as read_activity.lua does, but with '' for their data.

--- @include "includes/activity"
--- @include "includes/base"

local kind = ARGV[1]
local name = ARGV[2]
local total_weight = ARGV[4]
local max_entries = ARGV[5]

local oldest_ids = call('ZRANGE', activity_index_key(kind, name), 0, max_entries - 1)
local ids = take_up_to_weight(oldest_ids, total_weight)
local entries = {}
for i, id in ipairs(ids) do
    local weight, time, _, label = parse_activity_id(id)
    -- A volatile-* policy may have evicted the values. The caller still needs the weight.
    local sums, peak = read_activity_value(kind, id)
    local sum1, sum2, sum3, sum4 = unpack(sums or {0, 0, 0, 0})
    entries[i] = {name, label, time, weight, sum1, sum2, sum3, sum4, peak or 0, ''}
end

delete_activity(kind, ids)
return entries

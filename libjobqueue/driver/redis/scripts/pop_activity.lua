-- SPDX-License-Identifier: MIT
--
-- Deletes and returns a queue's oldest entries of the activity log, the statistics and job history
-- that workers keep for monitoring (includes/activity.lua). Each entry has a weight, which stands
-- for its size. Entries are deleted until their weights add up to ARGV[4].
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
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
local entries = read_activity_entries(kind, ids)

delete_activity(kind, ids)
for _, entry in ipairs(entries) do
    entry[#entry] = '' -- the data is the last value
end
return entries

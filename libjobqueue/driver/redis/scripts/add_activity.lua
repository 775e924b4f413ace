-- SPDX-License-Identifier: MIT
--
-- Adds entries to the activity log, the statistics that workers keep for monitoring
-- (includes/activity.lua). An entry is identified by its kind, queue, time and label. It holds four
-- sums, a peak (a maximum, such as the longest run time) and opaque data. Its weight, usually 1, is
-- its size for the purpose of limiting the log.
--
-- If an entry exists, the sums are added, the greater peak is kept and the data is replaced. The
-- keys of metrics expire a day after the last write, and those of other kinds after eight days.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV     for each entry: kind, queue name, time, label, weight, four sums, peak, data
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"

local ID_ARGS = 5 -- the arguments before the sums
local PEAK, DATA = JOBQ_ACTIVITY_SUMS + 1, JOBQ_ACTIVITY_SUMS + 2 -- positions in a value
local ENTRY_ARGS = ID_ARGS + DATA -- the data comes last, so DATA is also the length of a value

-- Merges two lists of the form {sums..., peak, data}, and returns the string to store. `stored` is
-- empty for a new entry.
local function merge_values(stored, given)
    local merged = {}
    for i = 1, JOBQ_ACTIVITY_SUMS do
        merged[i] = string.format('%.0f', (stored[i] or 0) + given[i])
    end
    merged[PEAK] = string.format('%.0f', math.max(stored[PEAK] or 0, given[PEAK]))
    merged[DATA] = given[DATA]
    return table.concat(merged, ' ')
end

local retention_of_key = {}

allow_writes_at_maxmemory(PREFIX)
for arg = 1, #ARGV, ENTRY_ARGS do
    local kind, name, at, label, weight = unpack(ARGV, arg, arg + ID_ARGS - 1)
    local value = {unpack(ARGV, arg + ID_ARGS, arg + ENTRY_ARGS - 1)}
    local id = weight .. ' ' .. at .. ' ' .. name .. '\0' .. label
    local is_metric = tonumber(kind) == JOBQ_ACTIVITY_METRICS
    local retention_ms = is_metric and JOBQ__ACTIVITY_RETENTION_MS or JOBQ__SUMMARY_RETENTION_MS

    call('HSET', activity_values_key(kind), id,
        merge_values(read_activity_value(kind, id), value))
    retention_of_key[activity_values_key(kind)] = retention_ms
    -- Index the entry for all queues ('') and for its own.
    for _, index in ipairs({activity_index_key(kind, ''), activity_index_key(kind, name)}) do
        call('ZADD', index, at, id)
        retention_of_key[index] = retention_ms
    end
end

for key, retention_ms in pairs(retention_of_key) do
    call('PEXPIRE', key, retention_ms + MINUTE_MS)
end

-- SPDX-License-Identifier: MIT
--
-- Adds entries to the activity log. The keys of metrics expire a day after the last write, and the
-- others after eight days.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--   ARGV     for each entry: kind, queue name, time, label, weight, four sums, peak, data
--
-- Returns nothing.

--- @include "includes/activity"
--- @include "includes/base"

local written = {}

allow_writes_at_maxmemory(PREFIX)
for i = 1, #ARGV, 11 do
    local kind, name, at, label, weight = unpack(ARGV, i, i + 4)
    local id = weight .. ' ' .. at .. ' ' .. name .. '\0' .. label
    local retention_ms = tonumber(kind) == JOBQ_ACTIVITY_METRICS and JOBQ__ACTIVITY_RETENTION_MS or
        JOBQ__SUMMARY_RETENTION_MS
    local old, new = read_activity_value(kind, id), {}
    for k = 1, 5 do
        local stored, given = tonumber(old[k]) or 0, tonumber(ARGV[i + 4 + k])
        new[k] = string.format('%.0f', k < 5 and stored + given or math.max(stored, given))
    end
    new[6] = ARGV[i + 10]
    call('HSET', activity_values(kind), id, table.concat(new, ' '))
    written[activity_values(kind)] = retention_ms
    for _, index in ipairs({activity_index(kind, ''), activity_index(kind, name)}) do
        call('ZADD', index, at, id)
        written[index] = retention_ms
    end
end
for key, retention_ms in pairs(written) do
    call('PEXPIRE', key, retention_ms + MINUTE_MS)
end

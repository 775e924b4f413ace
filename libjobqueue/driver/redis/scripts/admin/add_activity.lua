-- SPDX-License-Identifier: MIT
--
-- Adds entries to the activity log.
--
-- If an entry exists, the sums are added, the greater peak is kept and the data is replaced. The
-- keys of metrics expire a day after the last write, and those of other kinds after eight days.
--
--   KEYS[1]  "{prefix}"
--   ARGV     for each entry: kind, queue name, time, label, weight, four sums, peak, data
--
-- Returns 1 if the server is at maxmemory, and otherwise 0. The entries are stored in both cases.

--- @include "includes/activity"
--- @include "includes/base"

local ARGS_PER_ENTRY = 11

local function parse_entry(kind, name, time, label, weight, sum1, sum2, sum3, sum4, peak, data)
    return {
        kind = kind,
        name = name,
        id = format_activity_id(weight, time, name, label),
        time = time,
        sums = {sum1, sum2, sum3, sum4},
        peak = peak,
        data = data,
    }
end

local function merge_with_stored(entry)
    local stored_sums, stored_peak = read_activity_value(entry.kind, entry.id)
    if stored_sums then
        for i, stored_sum in ipairs(stored_sums) do
            entry.sums[i] = entry.sums[i] + stored_sum
        end
    end
    entry.peak = math.max(stored_peak or 0, entry.peak)
end

local function retention_of_kind(kind)
    if tonumber(kind) == JOBQ_ACTIVITY_METRICS then
        return JOBQ__ACTIVITY_RETENTION_MS
    end
    return JOBQ__SUMMARY_RETENTION_MS
end

local has_room = pcall(fail_at_maxmemory, PREFIX)
allow_writes_at_maxmemory(PREFIX)

local kind_by_written_key = {}
for arg = 1, #ARGV, ARGS_PER_ENTRY do
    local entry = parse_entry(unpack(ARGV, arg, arg + ARGS_PER_ENTRY - 1))
    local values_key = activity_values_key(entry.kind)
    local index_of_all_queues = activity_index_key(entry.kind, '')
    local index_of_queue = activity_index_key(entry.kind, entry.name)

    merge_with_stored(entry)
    call('HSET', values_key, entry.id, format_activity_value(entry.sums, entry.peak, entry.data))
    call('ZADD', index_of_all_queues, entry.time, entry.id)
    call('ZADD', index_of_queue, entry.time, entry.id)

    kind_by_written_key[values_key] = entry.kind
    kind_by_written_key[index_of_all_queues] = entry.kind
    kind_by_written_key[index_of_queue] = entry.kind
end

for key, kind in pairs(kind_by_written_key) do
    call('PEXPIRE', key, retention_of_kind(kind) + MINUTE_MS)
end
return has_room and 0 or 1

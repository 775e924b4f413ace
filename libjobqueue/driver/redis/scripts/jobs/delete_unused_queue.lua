-- SPDX-License-Identifier: MIT
--
-- Deletes the keys of a queue that is no longer used. A queue is in use if it has jobs, workers or
-- a capacity, or data or pending work of the coordinator.
--
--   KEYS[1]  "{prefix:queue}"
--
-- Returns 1 if the queue is in use, or 0 if it was deleted.

--- @include "includes/base"
--- @include "includes/queue_status"

local DELETED = 0
local IN_USE = 1

local queue = KEYS[1]

local streams = {}
for stream_no = 0, RDS_STREAMS - 1 do
    streams[#streams + 1] = queue .. ':p' .. stream_no
end

local function is_used_by_coordinator()
    local flags, due_at, claimed_until = queue_status(queue, current_time())
    return flags > 0 or due_at > 0 or claimed_until > 0 or key_exists(queue .. ':values')
end

if is_used_by_coordinator() then
    return IN_USE
end
if call('EXISTS', queue .. ':jobs', queue .. ':workers') > 0 then
    return IN_USE
end
local capacity = call('GET', queue .. ':capacity')
if capacity and capacity ~= '0' then -- 0: unlimited
    return IN_USE
end
for _, stream in ipairs(streams) do
    if call('XLEN', stream) > 0 then
        return IN_USE
    end
end

call('DEL', queue .. ':priorities', queue .. ':has_large_jobs', queue .. ':ids',
    queue .. ':coordinator', queue .. ':journal', queue .. ':next_due', queue .. ':retrying',
    unpack(streams))
return DELETED

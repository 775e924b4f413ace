-- SPDX-License-Identifier: MIT
--
-- Deletes a queue that has no jobs, workers or capacity, and nothing that belongs to the
-- coordinator: no keys, journal entries, claim, flags or wake-up time.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--
-- Returns 1 if the queue is in use, or 0 if it was deleted.

--- @include "includes/base"
--- @include "includes/queue_status"

local queue, streams = KEYS[1], {}

local flags, due_at, claimed_until = queue_status(queue, current_time())
if flags > 0 or due_at > 0 or claimed_until > 0 or call('EXISTS', queue .. ':values') == 1 or
    call('EXISTS', queue .. ':jobs', queue .. ':workers') > 0 or
    (call('GET', queue .. ':capacity') or '0') ~= '0' then
    return 1
end
for priority = 0, RDS_STREAMS - 1 do
    streams[#streams + 1] = queue .. ':p' .. priority
    if call('XLEN', streams[#streams]) > 0 then
        return 1
    end
end
call('DEL', queue .. ':priorities', queue .. ':has_large_jobs', queue .. ':ids',
    queue .. ':coordinator', queue .. ':journal', queue .. ':next_due', queue .. ':retrying',
    unpack(streams))
return 0

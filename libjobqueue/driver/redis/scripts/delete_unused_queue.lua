-- SPDX-License-Identifier: MIT
--
-- Deletes a queue that has no jobs, workers, metrics or capacity.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--
-- Returns 1 if the queue is in use, or 0 if it was deleted.

--- @include "includes/base"

local queue, streams = KEYS[1], {}

if call('EXISTS', queue .. ':jobs', queue .. ':workers', queue .. ':has_metrics') > 0 or
    (call('GET', queue .. ':capacity') or '0') ~= '0' then
    return 1
end
for priority = 0, 9 do
    streams[#streams + 1] = queue .. ':p' .. priority
    if call('XLEN', streams[#streams]) > 0 then
        return 1
    end
end
call('DEL', queue .. ':priorities', queue .. ':has_large_jobs', queue .. ':ids', unpack(streams))
return 0

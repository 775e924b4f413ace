-- SPDX-License-Identifier: MIT
--
-- Deletes a queue that has no jobs, workers, metrics or capacity.
--   KEYS[1]  base key of the queue
-- Returns 1 if the queue is in use, or 0 if it is gone.
local q, keys = KEYS[1], {}
if call('EXISTS', q .. ':jobs', q .. ':workers', q .. ':has_metrics') > 0 or
    (call('GET', q .. ':capacity') or '0') ~= '0' then
    return 1
end
for p = 0, 9 do
    keys[p + 1] = q .. ':p' .. p
    if call('XLEN', keys[p + 1]) > 0 then
        return 1
    end
end
call('DEL', q .. ':prios', q .. ':large', q .. ':ids', unpack(keys))
return 0

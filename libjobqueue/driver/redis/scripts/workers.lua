-- SPDX-License-Identifier: MIT
--
-- Lists the workers of a queue that have a valid lease or still hold jobs.
--   KEYS[1]  base key of the queue
-- Returns one list per worker: id, end of the lease, number of jobs held here, start time, lease length.
local q, result, held, now = KEYS[1], {}, {}, clock()
for _, p in ipairs(priorities(q)) do
    local pending = try('XPENDING', q .. ':p' .. p, GROUP)
    for _, consumer in ipairs(pending[4] or {}) do
        held[consumer[1]] = (held[consumer[1]] or 0) + consumer[2]
    end
end
local leases = call('ZRANGE', q .. ':workers', 0, -1, 'WITHSCORES')
for i = 1, #leases, 2 do
    local id, expires_at = leases[i], leases[i + 1]
    if tonumber(expires_at) > now or held['w' .. id] then
        local record = call('HMGET', q .. ':w:' .. id, 'started', 'lease')
        result[#result + 1] = {id, expires_at, held['w' .. id] or 0, record[1] or 0, record[2] or 0}
    end
end
return result

-- SPDX-License-Identifier: MIT
--
-- Workers of this queue that are live or still hold jobs. Returns per worker: id, lease expiry, jobs held here,
-- started, lease.
local q, answer, held = KEYS[1], {}, {}
for _, p in ipairs(priorities(q)) do
    local pending = try('XPENDING', q .. ':p' .. p, GROUP)
    for _, one in ipairs(pending[4] or {}) do
        held[one[1]] = (held[one[1]] or 0) + one[2]
    end
end
local now, workers = clock(), call('ZRANGE', q .. ':workers', 0, -1, 'WITHSCORES')
for i = 1, #workers, 2 do
    local id, expires_at = workers[i], workers[i + 1]
    if tonumber(expires_at) > now or held['w' .. id] then
        local record = call('HMGET', q .. ':w:' .. id, 'started', 'lease')
        answer[#answer + 1] = {id, expires_at, held['w' .. id] or 0, record[1] or 0, record[2] or 0}
    end
end
return answer

-- SPDX-License-Identifier: MIT
--
-- Finds the maintenance work of some queues without writing.
--   KEYS[1..n]  base keys of the queues
--   ARGV[1]     n
--   ARGV[2]     1 to include expired workers
--   ARGV[3]     start time of the server
-- Returns the time, the next due time (0: none), and three values per queue: 1 if jobs are due or expired, the list of
-- expired workers, and its next due time including leases.
local n, take_back, now, start = tonumber(ARGV[1]), ARGV[2] == '1', clock(), tonumber(ARGV[3])
local answer = {now, next_due(1, n, take_back and start or nil)}
for k = 1, n do
    local q, expired = KEYS[k], {}
    local due = call('ZCOUNT', q .. ':delayed', '-inf', now) + call('ZCOUNT', q .. ':expiry', '-inf', now)
    for _, worker in ipairs(take_back and call('ZRANGEBYSCORE', q .. ':workers', '-inf', now, 'LIMIT', 0, 100) or {}) do
        if lease_end(q, worker, start) <= now then
            expired[#expired + 1] = worker
        end
    end
    answer[#answer + 1] = due > 0 and 1 or 0
    answer[#answer + 1] = expired
    answer[#answer + 1] = next_due(k, k, start)
end
return answer

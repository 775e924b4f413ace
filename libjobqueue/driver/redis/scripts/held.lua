-- SPDX-License-Identifier: MIT
--
-- Lists the deliveries that a worker holds in a queue.
--   KEYS[1]  base key of the queue
--   ARGV[1]  worker id
-- Returns nine values per delivery: priority, stream entry, delivery count, job id, flags of j, 1 if it has metadata, 1
-- if it was rescued, fence, cancel request (0 none, 1 soft, 2 hard).
local q, answer = KEYS[1], {}
for _, p in ipairs(priorities(q)) do
    local stream = q .. ':p' .. p
    local pending = try('XPENDING', stream, GROUP, '-', '+', 10000, 'w' .. ARGV[1])
    for k = 1, #pending do
        local entry, count = pending[k][1], pending[k][4]
        local j, s = entry_at(stream, entry)
        if j then
            local id, flags = identity(j, p .. '-' .. entry)
            local _, fence = standing(s, entry, count)
            s = told_standing(q, p, entry, j, s)
            local marked = call('HEXISTS', q .. ':rescued', p .. ':' .. entry)
            local row = {p, entry, count, id, flags, s == '' and 0 or 1, marked, fence, wish(q, p, entry, s)}
            for _, v in ipairs(row) do
                answer[#answer + 1] = v
            end
        end
    end
end
return answer

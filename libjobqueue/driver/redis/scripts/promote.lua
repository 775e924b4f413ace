-- SPDX-License-Identifier: MIT
--
-- Makes due jobs ready in order of due time, and deletes jobs whose retention has ended.
--   KEYS[1]  base key of the queue
--   ARGV[1]  maximum number of jobs
-- Returns the number of jobs handled.
local q, limit = KEYS[1], tonumber(ARGV[1])
local now = clock()
local due = call('ZRANGEBYSCORE', q .. ':delayed', '-inf', now, 'LIMIT', 0, limit)
local over = call('ZRANGEBYSCORE', q .. ':expiry', '-inf', now, 'LIMIT', 0, limit - #due)
local rest = #due > 0 and call('HMGET', q .. ':jobs', unpack(due)) or {}
local placed, ensured = {}, {}
begin_writes(q)
if #due > 0 then
    call('ZREMRANGEBYRANK', q .. ':delayed', 0, #due - 1)
    call('HDEL', q .. ':jobs', unpack(due))
end
for i = 1, #due do
    if rest[i] then
        local s, p, _, _, _, j = rest_parts(rest[i])
        if not ensured[p] then
            ensure_stream(q, p)
            ensured[p] = true
        end
        placed[#placed + 1] = due[i]
        placed[#placed + 1] = append(q, p, j, 's', s)
    end
end
if #placed > 0 then
    call('HSET', q .. ':ids', unpack(placed))
end
for i = 1, #over do
    collect(q, over[i])
end
return #due + #over

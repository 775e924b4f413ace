-- SPDX-License-Identifier: MIT
--
-- Cancels a job.
--   KEYS[1]    base key of the queue
--   ARGV[1]    job id
--   ARGV[2]    1 soft, 2 hard
--   ARGV[3]    reason code
--   ARGV[4]    history entry, or ''
--   ARGV[5]    retention of the dead job in milliseconds (0: unlimited)
--   ARGV[6..]  optional push item (lib.lua) of the failure-hook job
-- Returns 0 if the job was waiting and is now dead, 1 if it is reserved and the request was recorded, otherwise 2.
local q, id, now = KEYS[1], ARGV[1], clock()
local place = locate(q, id)
if not place then
    return 2
end

local function bury(unique, traced, p, j, deliveries, fence, enqueued, from, available, counters)
    if ARGV[4] ~= '' then
        traced = 1
        add_history(q, id, ARGV[4])
    end
    free_unique(q, unique, id)
    local s = standing_pack(traced, deliveries, fence, enqueued, from, available, counters)
    store_record(q, id, 4, now, rest_pack(s, p, 4, tonumber(ARGV[3]), now, j))
    if ARGV[5] ~= '0' then
        expire_job(q, id, now + ARGV[5])
    end
    if call('EXISTS', q .. ':awaited') == 1 then
        call('XADD', q .. ':ended', 'MAXLEN', '~', 1000, '*', place, id)
        call('PEXPIRE', q .. ':ended', 3600000)
    end
    if ARGV[6] then
        store_follow(6)
    end
    return 0
end

if place == 'r' then
    local r = call('HGET', q .. ':jobs', id)
    if not r or r:byte(99) ~= 1 then
        return 2
    end
    local s, p, _, _, _, j = rest_parts(r)
    local _, _, unique = identity(j, id)
    call('ZREM', q .. ':delayed', id)
    return bury(unique, is_traced(s), p, j, standing(s, '', 0))
end

local p, entry = place:match('^(%d):(.+)$')
local stream, field = q .. ':p' .. p, place
local j, s = entry_at(stream, entry)
if not j then
    return 2
end
local pending = try('XPENDING', stream, GROUP, entry, entry, 1)[1]
local consumer, count = pending and pending[2] or '', pending and pending[4] or 0
if consumer:sub(1, 1) == 'w' then
    begin_writes(q)
    call('HSET', q .. ':cancel', field, math.max(tonumber(ARGV[2]), wish(q, p, entry, s)))
    return 1
end
local _, _, unique = identity(j, p .. '-' .. entry)
local deliveries, fence, enqueued, from, available, counters = standing(s, entry, count)
local mark, traced = call('HGET', q .. ':rescued', field), is_traced(s)
call('XACK', stream, GROUP, entry)
call('XDEL', stream, entry)
call('HDEL', q .. ':rescued', field)
local progress = call('HGET', q .. ':cancel', 'o' .. field)
if progress then
    call('HSET', q .. ':detail', 'o' .. id, progress)
end
call('HDEL', q .. ':cancel', field, 'o' .. field)
if mark then
    traced = 1
    counters = counters:sub(1, 8) .. mark:sub(1, 8) .. counters:sub(17, 24) .. mark:sub(9) .. counters:sub(33)
end
return bury(unique, traced, p, j, deliveries, fence, enqueued, from, available, counters)

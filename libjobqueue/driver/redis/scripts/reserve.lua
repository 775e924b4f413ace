-- SPDX-License-Identifier: MIT
--
-- Reserves the jobs that go before the native XREADGROUP, which follows in the same pipeline: requeued and rescued
-- jobs, and jobs in streams of higher precedence.
--   KEYS[1..n]  base keys of the queues, in order of precedence
--   ARGV[1]     worker id
--   ARGV[2]     lease in milliseconds
--   ARGV[3]     length of the worker's lease in its other queues
--   ARGV[4]     end of that lease (0: none)
--   ARGV[5]     maximum number of jobs
--   ARGV[6]     maximum number of rescued jobs among them
--   ARGV[7]     maximum body bytes (0: unlimited)
--   ARGV[8]     start time of the server
--   ARGV[9]     position of the natively read queue (0: no native read)
--   ARGV[10]    priority that is read natively
--   ARGV[11]    n
-- Returns the time; the next due time; flags (1 the lease covers the native read, 2 no ready job remains, 4 a lease was
-- started, 8 do not read natively next time); the priorities of each queue; and eight values per job: position of its
-- queue, priority, stream entry, delivery count, j, s, rescue counters, cancel request.
local worker, over, want = ARGV[1], tonumber(ARGV[4]), tonumber(ARGV[5])
local want_taken, want_bytes, start = tonumber(ARGV[6]), tonumber(ARGV[7]), tonumber(ARGV[8])
local native, native_p, queues = tonumber(ARGV[9]), tonumber(ARGV[10]), tonumber(ARGV[11])
local consumer, living, answer, jobs = 'w' .. worker, {}, {}, {}
local left, room, now = want, want_bytes > 0 and want_bytes or math.huge, clock()
local idle, cut, begun = {}, false, false
local large, script_only = {}, false

local function full()
    return left <= 0 or room <= 0
end

local function is_living(k)
    if living[k] == nil then
        living[k] = tonumber(call('ZSCORE', KEYS[k] .. ':workers', worker) or 0) > now
    end
    return living[k]
end

local function keep_record(k)
    if is_living(k) then
        return
    end
    local key = KEYS[k] .. ':w:' .. worker
    begin_writes(KEYS[k])
    call('ZADD', KEYS[k] .. ':workers', over > now and over or now + ARGV[2], worker)
    call('HSETNX', key, 'started', now)
    call('HSET', key, 'lease', over > now and ARGV[3] or ARGV[2])
    call('PERSIST', key)
    living[k] = true
    begun = begun or over <= now
end

local function has_new(stream)
    local pending = try('XPENDING', stream, GROUP)
    return not pending.err and call('XLEN', stream) > pending[1]
end

local function body_size(j)
    if #j < 14 or j:byte(1) ~= 1 then
        return #j
    end
    local _, _, id_n, name_n, unique_n, _, header_n = struct.unpack('<BBBBI2I4I4', j)
    return #j - 14 - id_n - name_n - unique_n - header_n
end

local function hand_out(k, p, entry, count, fields, mark, noted)
    local j, s = parts(fields)
    s = mark and told_standing(KEYS[k], p, entry, j, s) or s
    for _, v in ipairs({k - 1, p, entry, count, j, s, mark or '', noted or ''}) do
        jobs[#jobs + 1] = v
    end
    left, room = left - 1, room - body_size(j)
    keep_record(k)
end

-- Reserves requeued and rescued entries in their original order.
local function claim(k, p)
    local stream = KEYS[k] .. ':p' .. p
    local back = try('XPENDING', stream, GROUP, '-', '+', left, BACK)
    if back.err then -- the stream has been deleted
        begin_writes(KEYS[k])
        try('XGROUP', 'CREATE', stream, GROUP, '0', 'MKSTREAM')
        return
    end
    local taken = want_taken > 0 and call('XPENDING', stream, GROUP, '-', '+', math.min(left, want_taken), TAKEN)
    taken = taken or {}
    local b, t = 1, 1
    while not full() and (back[b] or (taken[t] and want_taken > 0)) do
        local one, marked = back[b], false
        local other = want_taken > 0 and taken[t] or nil
        if other and (not one or before(other[1], one[1])) then
            one, marked, t = other, true, t + 1
        else
            b = b + 1
        end
        local claimed = call('XCLAIM', stream, GROUP, consumer, 0, one[1])[1]
        if claimed then
            script_only = true
            local mark = marked and (call('HGET', KEYS[k] .. ':rescued', p .. ':' .. one[1]) or string.rep('\0', 16))
            want_taken = want_taken - (marked and 1 or 0)
            hand_out(k, p, one[1], one[4] + 1, claimed[2], mark or '',
                call('HGET', KEYS[k] .. ':cancel', p .. ':' .. one[1]))
        else
            call('XACK', stream, GROUP, one[1])
        end
    end
    cut = cut or (want_taken == 0 and not full() and #call('XPENDING', stream, GROUP, '-', '+', 1, TAKEN) > 0)
end

local function read(k, p)
    local stream = KEYS[k] .. ':p' .. p
    while not full() and call('XLEN', stream) > 0 do
        local n = want_bytes == 1 and 1 or want_bytes > 0 and math.min(left, large[k] and 2 or 16) or left
        local got = call('XREADGROUP', 'GROUP', GROUP, consumer, 'COUNT', n, 'STREAMS', stream, '>')
        if not got then
            idle[#idle + 1] = {k, stream}
            return
        end
        local entries, excess = got[1][2], {}
        for i = 1, #entries do
            if full() then
                excess[#excess + 1] = entries[i][1]
            else
                hand_out(k, p, entries[i][1], 1, entries[i][2])
            end
        end
        if #excess > 0 then
            excess[#excess + 1] = 'RETRYCOUNT'
            excess[#excess + 1] = 0
            excess[#excess + 1] = 'JUSTID'
            call('XCLAIM', stream, GROUP, BACK, 0, unpack(excess))
        end
        if #entries < n then
            return
        end
    end
end

for k = 1, queues do
    local state = call('MGET', KEYS[k] .. ':prios', KEYS[k] .. ':large')
    answer[3 + k], large[k] = state[1] or '', state[2]
    script_only = script_only or large[k]
end
-- Start a lease for the native read only if it will return jobs.
if native > 0 and (is_living(native) or has_new(KEYS[native] .. ':p' .. native_p)) then
    keep_record(native)
end

local function serve()
    for k = 1, queues do
        for _, p in ipairs(priorities(KEYS[k])) do
            if full() or (k == native and p < native_p) then
                return
            end
            claim(k, p)
            if k == native and p == native_p then
                return
            end
            read(k, p)
        end
        if k == native then
            return
        end
        if large[k] and not full() then -- every entry of the queue has been read
            call('DEL', KEYS[k] .. ':large')
        end
    end
end
serve()

-- Delete the consumer where the worker has neither a lease nor jobs, because nothing else would clean it up.
for i = 1, #idle do
    local stream = idle[i][2]
    if not is_living(idle[i][1]) and #call('XPENDING', stream, GROUP, '-', '+', 1, consumer) == 0 then
        call('XGROUP', 'DELCONSUMER', stream, GROUP, consumer)
    end
end
answer[1], answer[2] = now, next_due(1, queues, start, worker)
answer[3] = (native > 0 and is_living(native) and 1 or 0) + ((full() or cut) and 0 or 2) + (begun and 4 or 0) +
    (script_only and 8 or 0)
for i = 1, #jobs do
    answer[#answer + 1] = jobs[i]
end
return answer

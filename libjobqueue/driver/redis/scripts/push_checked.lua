-- SPDX-License-Identifier: MIT
-- with run.lua
--
-- Stores a batch, checking for each job its id, guard, unique key and the capacity, in this order. All guards are
-- evaluated before anything is stored.
--   KEYS[1]    base key of the first item's queue; on a Cluster all items are in that queue
--   ARGV[1]    1 if the client has registered the queue (routes.c); ignored on a single server
--   ARGV[2]    number of items
--   ARGV[3..]  the push items (lib.lua). If an item replaces the owner of its unique key, "r" and its maximum wait (0:
--              none) follow its priority.
--   then       for each guard: position of its item, Lua source, number of arguments, the arguments
-- Returns nil if the queue must be registered first. Otherwise returns three values for each item that was not simply
-- stored: position, result (1 key conflict, 2 replaced, 3 id exists, 4 queue full, 5 guard false) and the id of the
-- conflicting or replaced job.
local registered, n = ARGV[1] == '1', tonumber(ARGV[2])
local answer, verdicts, at = {}, {}, 3 + 7 * n
if CLUSTER and not registered and call('EXISTS', KEYS[1] .. ':prios') == 0 then
    return nil
end

-- On a Cluster the client has checked the other queues.
local function id_exists(q, id)
    if not CLUSTER then
        for name in candidate_queues(id) do
            if has_id(queue_key(name), id) then
                return true
            end
        end
    end
    return has_id(q, id)
end

local capacities, streams = {}, {}
local function has_capacity(q, p)
    if not streams[q .. p] then
        ensure_stream(q, p)
        streams[q .. p], capacities[q] = true, tonumber(call('GET', q .. ':capacity') or 0)
    end
    return capacities[q] == 0 or queue_size(q) < capacities[q]
end

while ARGV[at] do
    local i, count = tonumber(ARGV[at]), tonumber(ARGV[at + 2])
    local q, _, id, _, _, _, j = unpack(ARGV, 3 + 7 * i, 9 + 7 * i)
    if j:byte(2) % 2 == 1 and id_exists(q, id) then
        verdicts[i] = 3 -- final even if the id expires meanwhile, because the guard has not run
    else
        local good, value = run('guard', ARGV[at + 1], q, {unpack(ARGV, at + 3, at + 2 + count)}, CLUSTER)
        if not good then
            return value
        elseif not value or value == 0 then
            verdicts[i] = 5
        end
    end
    at = at + 3 + count
end

-- Gives the new job the id of the job that it replaces.
local function recast(j, id)
    local _, flags, id_n, name_n, unique_n, version, header_n = struct.unpack('<BBBBI2I4I4', j)
    return struct.pack('<BBBBI2I4I4', 1, flags - flags % 2 + 1, #id, name_n, unique_n, version, header_n) .. id ..
        j:sub(15 + id_n)
end

-- Returns the offset of the retention flags in a job's header, or nil if it has none.
local function promises(j)
    if #j >= 14 then
        local _, _, id_n, name_n, unique_n, _, header_n = struct.unpack('<BBBBI2I4I4', j)
        local from = 18 + id_n + name_n + unique_n
        return header_n >= 17 and j:sub(from, from + 2) == '\161i\211' and from or nil
    end
end

local function carry_over(old, j)
    local from, to = promises(old), promises(j)
    if not from or not to then
        return j
    end
    local tracked = string.char(math.max(old:byte(from + 13), j:byte(to + 13)))
    return j:sub(1, to - 1) .. old:sub(from, from + 12) .. tracked .. j:sub(to + 14)
end

-- If the replacing push j has a deduplication window, stores its id as an alias of the replaced job `of`.
local function add_alias(q, p, id, j, of, enqueued, due)
    local from = promises(j)
    local remember = from and struct.unpack('>i8', j, from + 3) or 0
    if remember > 0 then
        local _, _, id_n, name_n, _, version = struct.unpack('<BBBBI2I4', j)
        local alias = struct.pack('<BBBBI2I4I4', 1, 9, id_n, name_n, 0, version, 0) .. j:sub(15, 14 + id_n + name_n) .. of
        local s = standing_pack(0, 0, 0, enqueued, enqueued, due, ZEROS)
        store_record(q, id, 3, due + remember, rest_pack(s, p, 3, 0, due + remember, alias))
        add_route(q, id)
    end
end

local function due_at(at_ms, delay, now, from, most)
    local due = at_ms > 0 and at_ms or now + delay
    return math.max(now, most > 0 and math.min(due, from + most) or due)
end

-- Stores the job as a successor, which waits until the owner releases the unique key.
local function follow(q, p, most, id, at_ms, delay, unique, j)
    local now = clock()
    if not has_capacity(q, p) then
        return 4, ''
    end
    local s = standing_pack(0, 0, 0, now, now, due_at(at_ms, delay, now, now, most), ZEROS)
    store_record(q, id, 1, FAR, rest_pack(s, p, 1, 0, 1, j))
    add_route(q, id)
    call('HSET', q .. ':successor', unique, id)
    return 2, id
end

-- Stores the waiting job again with the new payload and due time.
local function replace(q, p, most, id, at_ms, delay, unique, j, holder)
    local next_id, now = call('HGET', q .. ':successor', unique), clock()
    local follower = next_id and call('HGET', q .. ':jobs', next_id)
    local place = follower and 'r' or locate(q, holder)
    local of, old_p, old, s, count = follower and next_id or holder, nil, nil, nil, 0
    if place == 'r' then
        local r = follower or call('HGET', q .. ':jobs', of)
        local rest_s, rest_p, state, _, _, rest_j = rest_parts(r)
        if state ~= 1 then
            return nil
        end
        s, old_p, old = rest_s, rest_p, rest_j
    elseif place then
        old_p, of = place:match('^(%d)'), holder
        local stream, entry = q .. ':p' .. old_p, place:sub(3)
        local pending = try('XPENDING', stream, GROUP, entry, entry, 1)[1]
        if pending and pending[2]:sub(1, 1) == 'w' then
            return follow(q, p, most, id, at_ms, delay, unique, j)
        end
        old, s = entry_at(stream, entry)
        count = pending and pending[4] or 0
    end
    if not old then -- the key's owner was deleted by hand
        return follow(q, p, most, id, at_ms, delay, unique, j)
    end
    local entry = place ~= 'r' and place:sub(3)
    local _, fence, enqueued = standing(s, entry or '', count)
    local due = due_at(at_ms, delay, now, enqueued, most)
    s = standing_pack(is_traced(s), 0, fence, enqueued, now, due, ZEROS)
    call('HDEL', q .. ':detail', 'o' .. of)
    add_alias(q, p, id, j, of, enqueued, due)
    j = recast(carry_over(old, j), of)
    if follower then
        call('HSET', q .. ':jobs', of, rest_pack(s, p, 1, 0, 1, j))
        return 2, of
    end
    if entry then
        call('XACK', q .. ':p' .. old_p, GROUP, entry)
        call('XDEL', q .. ':p' .. old_p, entry)
        call('HDEL', q .. ':rescued', place)
        call('HDEL', q .. ':cancel', place, 'o' .. place)
    else
        call('ZREM', q .. ':delayed', of)
    end
    if due > now then
        store_record(q, of, 1, due, rest_pack(s, p, 1, 0, 0, j))
    else
        call('HDEL', q .. ':jobs', of)
        line_up(q, p, of, j, s)
    end
    return 2, of
end

local function store(q, p, id, at_ms, delay, unique, j)
    if not has_capacity(q, p) then
        return 4
    end
    store_item(q, p, id, at_ms, delay, unique, j)
    return 0
end

if n > 0 then -- start with an allocating command, so that the push fails at maxmemory
    call('SETRANGE', KEYS[1] .. ':noop', 0, '')
end
for i = 0, n - 1 do
    local q, p, id, at_ms, delay, unique, j = unpack(ARGV, 3 + 7 * i, 9 + 7 * i)
    local most = tonumber(p:match('r(%d+)$'))
    local result, holder = verdicts[i], ''
    p, at_ms, delay = p:sub(1, 1), tonumber(at_ms), tonumber(delay)
    if j:byte(2) % 2 == 1 and id_exists(q, id) then
        result = 3
    elseif not result then
        holder = unique ~= '' and call('HGET', q .. ':unique', unique)
        if holder and most then
            result, holder = replace(q, p, most, id, at_ms, delay, unique, j, holder)
        elseif holder then
            result = 1
        end
        result = result or store(q, p, id, at_ms, delay, unique, j)
    end
    if result > 0 then
        for _, v in ipairs({i, result, holder or ''}) do
            answer[#answer + 1] = v
        end
    end
end
return answer

-- SPDX-License-Identifier: MIT
--
-- Shared functions; tools/gen-lua prepends to each script those that it uses. `q` is the base key of a queue,
-- "{prefix:queue}". On a Cluster a script touches one slot, and the client appends a key that ends in "!" (call.c).
-- Times are milliseconds on the server's clock.
--
-- At maxmemory Redis rejects a script only at its first write, and only if that command can allocate. Every script
-- except a push therefore starts its writes with a deleting command.
--
-- Formats (integers are little-endian):
--   j          the job: format (1), flags (1 id chosen by the caller, 2 unique key, 4 header, 8 body), lengths of id,
--              name and unique key, version, length of the header; then those strings and the body
--   s          its metadata: flags (1 has details, 2 soft cancel, 4 hard cancel), then 8 bytes each for deliveries,
--              fence, enqueue time, deadline base, available time and seven counters
--   entry      a ready or reserved job in a stream: the field j and, unless the job is new, the field s
--   record     a delayed, done or dead job in :jobs: s, priority, state, reason, time of death or expiry, j. For a
--              delayed job that time is 1 if it is a successor, which waits for a unique key and is due at FAR.
--   push item  seven arguments: base key of the queue, priority, id, due time, delay, unique key, j
local call = redis.call
local GROUP, BACK, TAKEN = 'workers', 'back', 'taken'
local LARGE_JOB = 16384
local ZEROS = string.rep('\0', 56)
local FAR = 9007199254740991
local CLUSTER = KEYS[#KEYS]:sub(-1) == '!'
local PREFIX = KEYS[1]:match('^{[^:}]*') .. '}'
-- A new queue or route is not inspected for this long, so that the push that registered it can finish.
local REGISTRATION_GRACE_MS = 600000

-- Runs a command and returns the error if the stream or group is missing, or the group already exists. Any other
-- error aborts the script, so that a missing privilege is not mistaken for an empty stream.
local function try(...)
    local answer = redis.pcall(...)
    local said = answer.err
    if said and not (said:find('NOGROUP') or said:find('BUSYGROUP') or said:find('no such key')) then
        return call(...)
    end
    return answer
end

local function clock()
    local t = call('TIME')
    return t[1] * 1000 + math.floor(t[2] / 1000)
end

-- Deletes a dummy key, so that the script's later writes are allowed at maxmemory.
local function begin_writes(q)
    call('DEL', q .. ':noop')
end

local function millis(id)
    return tonumber(id:match('^%d+'))
end

-- Whether stream entry id a precedes b.
local function before(a, b)
    local a_ms, b_ms = millis(a), millis(b)
    return a_ms < b_ms or (a_ms == b_ms and tonumber(a:match('%d+$')) < tonumber(b:match('%d+$')))
end

-- Whether a sorts after b in a sorted set. Compares bytes, because Lua's string comparison depends on the locale.
local function behind(a, b)
    for i = 1, math.min(#a, #b) do
        local x, y = a:byte(i), b:byte(i)
        if x ~= y then
            return x > y
        end
    end
    return #a > #b
end

-- Counts the members before a time and id. Uses binary search, because thousands of members may share a time.
local function rank_of(key, at, id)
    local low, high = call('ZCOUNT', key, '-inf', '(' .. at), call('ZCOUNT', key, '-inf', at)
    while low < high do
        local middle = math.floor((low + high) / 2)
        if behind(id, call('ZRANGE', key, middle, middle)[1]) then
            low = middle + 1
        else
            high = middle
        end
    end
    return low
end

-- Returns the fields j and s of a stream entry. If j is missing, all fields are joined in its place.
local function parts(fields)
    local j, s
    for i = 1, #fields, 2 do
        if fields[i] == 'j' then
            j = fields[i + 1]
        elseif fields[i] == 's' and #fields[i + 1] == 97 then
            s = fields[i + 1]
        end
    end
    return j or table.concat(fields, '\n'), s or ''
end

-- Returns a job's id, flags and unique key (or nil). A malformed job gets an id derived from `place`.
local function identity(j, place)
    if #j >= 14 and j:byte(1) == 1 then
        local _, flags, id_n, name_n, unique_n, _, header_n = struct.unpack('<BBBBI2I4I4', j)
        local texts = 14 + id_n + name_n
        if texts + unique_n + header_n <= #j then
            return j:sub(15, 14 + id_n), flags, unique_n > 0 and j:sub(texts + 1, texts + unique_n) or nil
        end
    end
    return 'malformed-' .. place, 0, nil
end

-- Decodes s. Returns deliveries, fence, enqueue time, deadline base, available time and the packed counters.
local function standing(s, entry, count)
    if s ~= '' then
        local _, deliveries, fence, enqueued, from, available = struct.unpack('<Bi8i8i8i8i8', s)
        return deliveries + count, fence + count, enqueued, from, available, s:sub(42)
    end
    local ms = millis(entry)
    return count, count, ms, ms, ms, ZEROS
end

local function is_traced(s)
    return (s:byte(1) or 0) % 2
end

-- Returns the job's cancel request (0 none, 1 soft, 2 hard), from its metadata or made while it was reserved.
local function wish(q, p, entry, s)
    local noted = tonumber(call('HGET', q .. ':cancel', p .. ':' .. entry) or 0)
    return math.max(noted, math.floor((s:byte(1) or 0) / 2))
end

local function standing_pack(traced, deliveries, fence, enqueued, from, available, counters)
    return struct.pack('<Bi8i8i8i8i8', traced, deliveries, fence, enqueued, from, available) .. counters
end

-- Returns the metadata of a redelivered entry. If the job was requeued with an error or history, the details flag is
-- set so that settling the job also removes them.
local function told_standing(q, p, entry, j, s)
    if s == '' then
        local id = identity(j, p .. '-' .. entry)
        local texts, ms = call('HMGET', q .. ':detail', 'h' .. id, 'e' .. id), millis(entry)
        s = (texts[1] or texts[2]) and standing_pack(1, 0, 0, ms, ms, ms, ZEROS) or s
    end
    return s
end

local function rest_pack(s, priority, state, reason, at, j)
    return s .. struct.pack('<BBBi8', priority, state, reason, at) .. j
end

-- Returns s, priority, state, reason, time and j of a record. A corrupt record is read as a delayed job whose j is
-- the whole record, so that it is delivered as malformed and cannot abort a script.
local function rest_parts(r)
    if #r < 108 or r:byte(98) > 9 then
        return standing_pack(0, 0, 0, 0, 0, 0, ZEROS), 0, 1, 0, 0, r
    end
    local priority, state, reason, at = struct.unpack('<BBBi8', r, 98)
    return r:sub(1, 97), priority, state, reason, at, r:sub(109)
end

local function entry_at(stream, id)
    local found = call('XRANGE', stream, id, id)[1]
    if found then
        return parts(found[2])
    end
end

-- Priorities in use, high to low.
local function priorities(q)
    local used, list = call('GET', q .. ':prios') or '', {}
    for p = 9, 0, -1 do
        if used:find(p, 1, true) then
            list[#list + 1] = p
        end
    end
    return list
end

-- The number of jobs that count towards the queue's capacity.
local function queue_size(q)
    local count = call('ZCARD', q .. ':delayed') + call('ZCARD', q .. ':dead')
    for _, p in ipairs(priorities(q)) do
        count = count + call('XLEN', q .. ':p' .. p)
    end
    return count
end

-- Wakes the most recently idle worker of a queue, skipping those that have disconnected. The message is 'ready'
-- (reserve now) or 'poll' (run poll.lua again).
local none_idle = {}
local function wake(q, message)
    while not none_idle[q] do
        local channel = call('ZPOPMAX', q .. ':idle')[1]
        if not channel then
            none_idle[q] = true
        elseif redis.pcall('PUBLISH', channel, message) ~= 0 then
            return
        end
    end
end

-- Makes one idle worker set its timer to the queue's next due time.
local function reset_timer(q)
    call('DEL', q .. ':timer')
    wake(q, 'poll')
end

-- The id of the last stream entry that any worker has read.
local function last_delivered(stream)
    local group = try('XINFO', 'GROUPS', stream)[1] or {}
    for i = 1, #group, 2 do
        if group[i] == 'last-delivered-id' then
            return group[i + 1]
        end
    end
    return '0-0'
end

local function has_ready_jobs(q)
    for _, p in ipairs(priorities(q)) do
        local stream = q .. ':p' .. p
        if call('XLEN', stream) > 0 and (call('XRANGE', stream, '(' .. last_delivered(stream), '+', 'COUNT', 1)[1] or
            try('XPENDING', stream, GROUP, '-', '+', 1, BACK)[1] or
            try('XPENDING', stream, GROUP, '-', '+', 1, TAKEN)[1]) then
            return true
        end
    end
    return false
end

-- Converts between a queue's name and its base key, as keys.c does.
local function queue_key(name)
    local hooks, plain = name:match('^(\1?)(.*)$')
    plain = plain:gsub('[%%{}:]', function(c) return string.format('%%%02X', c:byte()) end)
    return PREFIX:sub(1, -2) .. ':' .. plain .. (hooks == '' and '}' or '}:hooks')
end

local function queue_name(q)
    local name = q:match(':(.-)}'):gsub('%%(%x%x)', function(hex) return string.char(tonumber(hex, 16)) end)
    return q:sub(-1) == '}' and name or '\1' .. name
end

-- The four hexadecimal digits that generated job ids carry. Must match jobq__queue_tag().
local function queue_tag(name)
    local hash = 0
    for i = 1, #name do
        hash = (hash * 257 + name:byte(i)) % 65521
    end
    return string.format('%04x', hash)
end

local function id_tag(id)
    return #id == 36 and id:sub(25, 28)
end

-- Adds a queue name to, or removes it from, a field of :tags or :routes. A field holds one name per line.
local function set_listed(key, field, name, listed)
    local names = {listed and name or nil}
    for other in (call('HGET', key, field) or ''):gmatch('[^\n]+') do
        names[#names + 1] = other ~= name and other or nil
    end
    if names[1] then
        call('HSET', key, field, table.concat(names, '\n'))
    else
        call('HDEL', key, field)
    end
end

-- Iterates over the names of the queues that may hold a job id.
local function candidate_queues(id)
    local tagged = id_tag(id) and call('HGET', PREFIX .. ':tags', id_tag(id)) or ''
    return ((call('HGET', PREFIX .. ':routes', id) or '') .. '\n' .. tagged):gmatch('[^\n]+')
end

local function register_queue(name)
    call('ZADD', PREFIX .. ':queues', clock() + REGISTRATION_GRACE_MS, name)
    set_listed(PREFIX .. ':tags', queue_tag(name), name, true)
end

-- The next three functions update keys of the prefix from a queue's script. On a Cluster those keys are in another
-- slot, and the client updates them instead (routes.c).
local function add_route(q, id)
    local name = not CLUSTER and queue_name(q)
    if name and id_tag(id) ~= queue_tag(name) then
        call('HSET', PREFIX .. ':routes', id, name)
    end
end

local function remove_routes(...)
    if not CLUSTER then
        call('HDEL', PREFIX .. ':routes', ...)
    end
end

local function schedule_maintenance(q, at)
    if not CLUSTER then
        call('ZADD', PREFIX .. ':due', 'LT', at, queue_name(q))
    end
end

-- Appends a job to the stream of priority p and returns its location, "priority:entry".
local function append(q, p, j, ...)
    local entry = call('XADD', q .. ':p' .. p, '*', 'j', j, ...)
    if #j > LARGE_JOB then
        call('SET', q .. ':large', 1)
    end
    wake(q, 'ready')
    return p .. ':' .. entry
end

-- Creates the stream of a priority, with its consumer group, on first use.
local function ensure_stream(q, p)
    local used = call('GET', q .. ':prios') or ''
    if not used:find(p, 1, true) then
        try('XGROUP', 'CREATE', q .. ':p' .. p, GROUP, '0', 'MKSTREAM')
        call('SET', q .. ':prios', used .. p)
        if not CLUSTER then
            register_queue(queue_name(q))
        end
    end
end

local function expire_job(q, id, at)
    call('ZADD', q .. ':expiry', at, id)
    schedule_maintenance(q, at)
end

-- Appends to the job's history and keeps the last ten entries.
local function add_history(q, id, entry)
    local packed = call('HGET', q .. ':detail', 'h' .. id) or ''
    local starts, at = {}, 1
    while at + 3 <= #packed do
        starts[#starts + 1] = at
        at = at + 4 + struct.unpack('<I4', packed, at)
    end
    if #starts >= 10 then
        packed = packed:sub(starts[#starts - 8])
    end
    call('HSET', q .. ':detail', 'h' .. id, packed .. struct.pack('<I4', #entry) .. entry)
end

-- Makes an existing job ready at the end of its stream.
local function line_up(q, p, id, j, s)
    ensure_stream(q, p)
    call('HSET', q .. ':ids', id, append(q, p, j, 's', s))
end

-- Stores the record r of a delayed (1), done (3) or dead (4) job; `at` is its due, expiry or death time.
local function store_record(q, id, state, at, r)
    call('HSET', q .. ':jobs', id, r)
    call('HDEL', q .. ':ids', id)
    if state == 1 then
        local first = call('ZRANGE', q .. ':delayed', 0, 0, 'WITHSCORES')[2]
        call('ZADD', q .. ':delayed', at, id)
        if at < tonumber(first or FAR) then
            schedule_maintenance(q, at)
            reset_timer(q)
        end
    elseif state == 3 then
        expire_job(q, id, at)
    else
        call('ZADD', q .. ':dead', at, id)
        add_route(q, id) -- a stream entry written by another program has no route yet
    end
end

-- Releases a unique key if the job owns it. The successor, if any, becomes the owner and is scheduled for its own due
-- time.
local function free_unique(q, unique, id)
    local follower = unique and call('HGET', q .. ':successor', unique)
    if not unique or call('HGET', q .. ':unique', unique) ~= id then
        if follower == id then
            call('HDEL', q .. ':successor', unique)
        end
        return
    end
    call('HDEL', q .. ':unique', unique)
    local r = follower and call('HGET', q .. ':jobs', follower)
    if follower then
        call('HDEL', q .. ':successor', unique)
    end
    if r then
        local s, p, _, _, _, j = rest_parts(r)
        local _, _, _, _, due = standing(s, '', 0)
        call('HSET', q .. ':unique', unique, follower)
        if due > clock() then
            store_record(q, follower, 1, due, rest_pack(s, p, 1, 0, 0, j))
        else
            call('ZREM', q .. ':delayed', follower)
            call('HDEL', q .. ':jobs', follower)
            line_up(q, p, follower, j, s)
        end
    end
end

local function forget_job(q, id, unique)
    free_unique(q, unique, id)
    remove_routes(id)
    call('HDEL', q .. ':ids', id)
    call('HDEL', q .. ':detail', 'e' .. id, 'h' .. id, 'o' .. id)
end

-- Deletes a done or dead job whose retention has ended.
local function collect(q, id)
    call('ZREM', q .. ':expiry', id)
    call('ZREM', q .. ':dead', id)
    call('HDEL', q .. ':jobs', id)
    forget_job(q, id, nil)
end

-- Frees the id of a job whose retention has ended, without waiting for maintenance. Returns true if it did.
local function free_lapsed_id(q, id)
    local keep = call('ZSCORE', q .. ':expiry', id)
    if not keep or tonumber(keep) > clock() then
        return false
    end
    call('SETRANGE', q .. ':noop', 0, '') -- fail at maxmemory; deleting first would let the push through
    collect(q, id)
    return true
end

-- Returns the location of a job in a queue: "priority:entry", 'r' for a record in :jobs, or nil.
local function locate(q, id)
    local location = call('HGET', q .. ':ids', id) or (call('HEXISTS', q .. ':jobs', id) == 1 and 'r')
    if location then
        return location
    end
    local p, entry = id:match('^malformed%-(%d)%-(%d+%-%d+)$')
    return p and entry_at(q .. ':p' .. p, entry) and p .. ':' .. entry
end

-- Stores a new job.
local function store_item(q, p, id, at, delay, unique, j)
    local now
    if at > 0 or delay > 0 then
        now = clock()
        at = at > 0 and at or now + delay
    end
    if at > (now or 0) then
        local s = standing_pack(0, 0, 0, now, now, at, ZEROS)
        store_record(q, id, 1, at, rest_pack(s, p, 1, 0, 0, j))
    else
        call('HSET', q .. ':ids', id, append(q, p, j))
    end
    add_route(q, id)
    if unique ~= '' then
        call('HSET', q .. ':unique', unique, id)
    end
end

-- Stores the failure-hook job whose push item starts at ARGV[from]. Its queue must be in the same slot.
-- The job is skipped if its id or unique key is in use.
local function store_follow(from)
    local q, p, id, at, delay, unique, j = unpack(ARGV, from, from + 6)
    if (j:byte(2) % 2 == 1 and locate(q, id)) or
        (unique ~= '' and call('HEXISTS', q .. ':unique', unique) == 1) then
        return
    end
    ensure_stream(q, p)
    store_item(q, p, id, tonumber(at), tonumber(delay), unique, j)
end

local function has_id(q, id)
    return locate(q, id) and not free_lapsed_id(q, id)
end

-- Returns when a worker's lease expires, at the earliest one lease after the server's start, or 0 if it is unknown.
local function lease_end(q, worker, start)
    local until_ms = tonumber(call('ZSCORE', q .. ':workers', worker) or 0)
    local lease = tonumber(call('HGET', q .. ':w:' .. worker, 'lease') or 0)
    return math.max(until_ms, start + lease)
end

-- Returns the earliest due or expiry time in the queues KEYS[from..to], or 0. If the server's start time is given,
-- the leases of all workers except `but` count too.
local function next_due(from, to, start, but)
    local due = math.huge
    for k = from, to do
        local delayed = call('ZRANGE', KEYS[k] .. ':delayed', 0, 0, 'WITHSCORES')[2]
        local done = call('ZRANGE', KEYS[k] .. ':expiry', 0, 0, 'WITHSCORES')[2]
        if delayed or done then
            due = math.min(due, tonumber(delayed or done), tonumber(done or delayed))
        end
        local first = start and call('ZRANGE', KEYS[k] .. ':workers', 0, 1)
        local other = first and (first[1] ~= but and first[1] or first[2])
        if other then
            due = math.min(due, lease_end(KEYS[k], other, start))
        end
    end
    return due < FAR and due or 0
end

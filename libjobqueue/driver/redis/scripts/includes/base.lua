-- SPDX-License-Identifier: MIT
--
-- Constants and helpers for all scripts. Times are milliseconds on the server's clock.

-- A time later than any other: the largest integer that a Lua number holds exactly.
local NEVER = 9007199254740991
local MINUTE_MS = 60000
local HOUR_MS = 3600000

-- The base key of the store-wide keys, "{prefix}".
local PREFIX = KEYS[1]:match('^{[^:}]*') .. '}'

-- On a Cluster a script may access only one hash slot. The client signals a Cluster by appending a
-- key that ends in "!".
local IS_CLUSTER = KEYS[#KEYS]:sub(-1) == '!'

local function is_error(reply)
    return type(reply) == 'table' and reply.err
end

-- Removes the cause of a command's error, if possible. The error would otherwise stop every worker
-- of the queue, in the middle of a script. `...` are the command's arguments.
--
-- A key of the wrong type was overwritten by another program and has none of our data. It is
-- renamed to KEY:damaged, which `jobqueue doctor` reports. The key is taken to be the first
-- argument that starts with "{...}". A counter that cannot be incremented is deleted, and so
-- restarts from 0.
local function repair_key(err, command, ...)
    if err:find('WRONGTYPE', 1, true) then
        for _, key in ipairs({...}) do
            local base = type(key) == 'string' and key:match('^{[^}]*}')
            if base then
                redis.call('RENAME', key, key .. ':damaged')
                redis.pcall('SADD', base .. ':damaged_keys', key .. ':damaged')
                return
            end
        end
        return
    end

    local is_not_integer = err:find('hash value is not an integer', 1, true)
    local would_overflow = command == 'HINCRBY' and err:find('would overflow', 1, true)
    if is_not_integer or would_overflow then
        local key, field = ...
        redis.call('HDEL', key, field)
    end
end

-- Like redis.pcall(), but repeats a failed command after repair_key().
local function protected_call(...)
    local reply = redis.pcall(...)
    if is_error(reply) then
        repair_key(reply.err, ...)
        return redis.pcall(...)
    end
    return reply
end

-- Like redis.call(), but repeats a failed command after repair_key(). The first try had no effect.
local function call(...)
    local reply = redis.pcall(...)
    if type(reply) == 'table' and reply.err then -- is_error(), inlined because it runs so often
        repair_key(reply.err, ...)
        return redis.call(...)
    end
    return reply
end

local function key_exists(key)
    return call('EXISTS', key) == 1
end

-- The clock is read once per script.
local script_time
local function current_time()
    if not script_time then
        local time = call('TIME') -- {seconds, microseconds}
        script_time = time[1] * 1000 + math.floor(time[2] / 1000)
    end
    return script_time
end

-- `flag` is a power of two.
local function has_flag(flags, flag)
    return flags % (2 * flag) >= flag
end

-- Returns `flags` with one flag set or cleared. Lua 5.1 has no bitwise operators.
local function with_flag(flags, flag, is_set)
    if has_flag(flags, flag) then
        flags = flags - flag
    end
    if is_set then
        return flags + flag
    end
    return flags
end

-- At maxmemory Redis rejects a script only at its first write, and only if that command can
-- allocate memory. Deleting a dummy key first therefore allows all later writes. Workers rely on
-- this to drain a full server.
local function allow_writes_at_maxmemory(base_key)
    call('DEL', base_key .. ':noop')
end

-- Aborts the script if the server is at maxmemory. Call it before the first write. The empty
-- SETRANGE changes nothing, but Redis treats it as a command that allocates memory.
local function fail_at_maxmemory(base_key)
    call('SETRANGE', base_key .. ':noop', 0, '')
end

local function append_all(list, values)
    local length = #list
    for i = 1, #values do
        list[length + i] = values[i]
    end
end

local function append_pair(list, first, second)
    local length = #list
    list[length + 1] = first
    list[length + 2] = second
end

-- unpack() fails for about 8000 values. This number is even, so that it never splits a pair.
local MAX_UNPACK = 4000

-- Runs a command with list[first..last] (default: the whole list) as its arguments, in as many
-- calls as necessary. An empty list needs none.
local function call_in_chunks(command, key, list, first, last)
    last = last or #list
    for start = first or 1, last, MAX_UNPACK do
        call(command, key, unpack(list, start, math.min(start + MAX_UNPACK - 1, last)))
    end
end

-- Returns a function that calls `compute` only once for each argument. A nil is not cached.
local function memoize(compute)
    local results = {}
    return function(argument)
        if results[argument] == nil then
            results[argument] = compute(argument)
        end
        return results[argument]
    end
end

-- SPDX-License-Identifier: MIT
--
-- Executes the application's Lua code: guards and fenced statements.

--- @include "includes/base"

-- Returns a replacement for the `redis` table that rejects keys outside the queue's hash slot.
local function restrict_to_slot(queue)
    local function check_keys(...)
        local keys = redis.pcall('COMMAND', 'GETKEYS', ...)
        for _, key in ipairs(keys.err and {} or keys) do
            if call('CLUSTER', 'KEYSLOT', key) ~= call('CLUSTER', 'KEYSLOT', queue) then
                error('the key ' .. key .. ' is not in the slot of the queue (allowed: keys ' ..
                    'that begin with ' .. queue:match('^%b{}') .. ')', 0)
            end
        end
        return ...
    end
    return setmetatable({
        -- Our own call() would take a key of the wrong type for damaged, and rename it.
        call = function(...) return redis.call(check_keys(...)) end,
        pcall = function(...) return redis.pcall(check_keys(...)) end,
    }, {__index = redis})
end

-- Converts a failure, which is a string or a table {err = message}, to an error reply.
local function user_script_error(label, failure)
    local message
    if type(failure) == 'table' then
        message = failure.err or 'unknown error'
    else
        message = tostring(failure)
    end

    -- These errors describe the server's state, not the code, so the client may retry.
    for _, code in ipairs({'OOM ', 'READONLY ', 'MISCONF ', 'NOREPLICAS '}) do
        if message:find(code, 1, true) == 1 then
            return {err = message}
        end
    end
    return {err = 'USERSCRIPT the ' .. label .. ' failed: ' .. message:gsub('[\r\n]', ' ')}
end

-- Runs `source` with the queue's base key as KEYS[1] and `args` as ARGV. `label` names the code in
-- error messages. Returns true and the code's result, or false and an error reply.
local function run_user_script(label, source, queue, args)
    local chunk, syntax_error = loadstring('local redis, KEYS, ARGV = ...; ' .. source, '=script')
    if not chunk then
        return false, user_script_error(label, syntax_error)
    end

    local redis_api = IS_CLUSTER and restrict_to_slot(queue) or redis
    local ok, value = pcall(chunk, redis_api, {queue}, args)
    local is_error_reply = type(value) == 'table' and value.err
    if not ok or is_error_reply then
        return false, user_script_error(label, value)
    end
    return true, value
end

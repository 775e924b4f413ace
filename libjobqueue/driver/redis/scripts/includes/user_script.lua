-- SPDX-License-Identifier: MIT
--
-- Executes Lua code supplied by the application: guards (conditions for a push) and fenced
-- statements (code that runs only while a worker still owns its job).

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
        -- Not call(), whose repairs would rename a key that the code has merely misused.
        call = function(...) return redis.call(check_keys(...)) end,
        pcall = function(...) return redis.pcall(check_keys(...)) end,
    }, {__index = redis})
end

-- Runs `source` with the queue's base key as KEYS[1] and `args` as ARGV. `label` names the code in
-- error messages. Returns true and the code's result, or false and an error reply.
local function run_user_script(label, source, queue, args)
    local chunk, syntax_error = loadstring('local redis, KEYS, ARGV = ...; ' .. source, '=script')
    local ok, value = false, syntax_error
    if chunk then
        ok, value = pcall(chunk, IS_CLUSTER and restrict_to_slot(queue) or redis, {queue}, args)
    end
    if ok and (type(value) ~= 'table' or not value.err) then
        return true, value
    end
    local message = type(value) == 'table' and (value.err or 'unknown error') or tostring(value)
    -- These errors describe the server's state, not the code, so the client may retry.
    for _, code in ipairs({'OOM ', 'READONLY ', 'MISCONF ', 'NOREPLICAS '}) do
        if message:find(code, 1, true) == 1 then
            return false, {err = message}
        end
    end
    return false, {err = 'USERSCRIPT the ' .. label .. ' failed: ' .. message:gsub('[\r\n]', ' ')}
end

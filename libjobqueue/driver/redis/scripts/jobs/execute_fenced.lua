-- SPDX-License-Identifier: MIT
--
-- Executes the application's Lua code, but only if the worker still owns the job. ARGV[1..4]
-- identify the delivery of the job.
--
--   KEYS[1]    "{prefix:queue}"
--   ARGV[1]    the worker's name in the stream's consumer group
--   ARGV[2]    priority
--   ARGV[3]    stream entry id
--   ARGV[4]    delivery count
--   ARGV[5]    Lua source
--   ARGV[6..]  its arguments
--
-- Returns {1} if the lease is lost. Otherwise returns {0, type, value}, where the type is 'n'
-- (nil), 'i' (integer), 'd' (other number) or 's' (string).

--- @include "includes/streams"
--- @include "includes/user_script"

local EXECUTED = 0
local LEASE_LOST = 1
local MAX_SAFE_INTEGER = 2 ^ 53 - 1

local queue = KEYS[1]
local consumer = ARGV[1]
local priority = ARGV[2]
local entry_id = ARGV[3]
local delivery_count = tonumber(ARGV[4])
local source = ARGV[5]
local args = {unpack(ARGV, 6)}

local function to_typed_value(value)
    if type(value) == 'table' then
        value = value.ok or value[1] -- the text of a status reply, or the first element of a list
    end

    if type(value) == 'string' then
        return 's', value
    elseif value == true then
        return 'i', 1
    elseif type(value) ~= 'number' then
        return 'n', ''
    elseif value == math.floor(value) and math.abs(value) < MAX_SAFE_INTEGER then
        return 'i', value
    end
    return 'd', string.format('%.17g', value) -- as text, because Redis would truncate a number
end

if not read_reserved(queue .. ':p' .. priority, entry_id, consumer, delivery_count) then
    return {LEASE_LOST}
end

local ok, result = run_user_script('fenced statement', source, queue, args)
if not ok then
    return result -- an error reply
end
return {EXECUTED, to_typed_value(result)}

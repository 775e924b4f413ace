-- SPDX-License-Identifier: MIT
--
-- Executes the application's Lua code, but only if the worker still owns the job. ARGV[1..4]
-- identify the delivery of the job.
--
--   KEYS[1]    "{prefix:queue}", the start of the queue's key names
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

local queue, consumer, priority, entry_id = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
local delivery_count, source, args = tonumber(ARGV[4]), ARGV[5], {unpack(ARGV, 6)}

if not read_reserved(queue .. ':p' .. priority, entry_id, consumer, delivery_count) then
    return {1}
end

local ok, value = run_user_script('fenced statement', source, queue, args)
if not ok then
    return value -- an error reply
end

-- Reduce the result to one value: the text of a status reply, or the first element of a list. Redis
-- would truncate a fraction to an integer, so that is returned as text.
if type(value) == 'table' then
    value = value.ok or value[1]
end
if type(value) == 'string' then
    return {0, 's', value}
elseif value == true then
    return {0, 'i', 1}
elseif type(value) ~= 'number' then
    return {0, 'n', ''}
elseif value == math.floor(value) and math.abs(value) < 2 ^ 53 - 1 then
    return {0, 'i', value}
end
return {0, 'd', string.format('%.17g', value)}

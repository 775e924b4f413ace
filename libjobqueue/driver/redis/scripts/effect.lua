-- SPDX-License-Identifier: MIT
-- with run.lua
--
-- Executes the application's script if the worker still holds the delivery.
--   KEYS[1]    base key of the queue
--   ARGV[1]    consumer name
--   ARGV[2]    priority
--   ARGV[3]    stream entry
--   ARGV[4]    delivery count
--   ARGV[5]    1 on a Cluster
--   ARGV[6]    Lua source
--   ARGV[7..]  its arguments
-- Returns {1} if the lease is lost. Otherwise returns {0, type, value}, where the type is 'n' (nil), 'i' (integer), 'd'
-- (other number) or 't' (string).
local q, stream = KEYS[1], KEYS[1] .. ':p' .. ARGV[2]
local one = try('XPENDING', stream, GROUP, ARGV[3], ARGV[3], 1, ARGV[1])[1]
if not one or one[4] ~= tonumber(ARGV[4]) or not entry_at(stream, ARGV[3]) then
    return {1}
end
local good, value = run('effect', ARGV[6], q, {unpack(ARGV, 7)}, ARGV[5] == '1')
if not good then
    return value
end
if type(value) == 'table' then
    value = value.ok or value[1]
end
if type(value) == 'number' then
    local whole = value == math.floor(value) and math.abs(value) < FAR
    return {0, whole and 'i' or 'd', whole and value or string.format('%.17g', value)}
elseif type(value) == 'boolean' then
    return {0, value and 'i' or 'n', 1}
elseif type(value) ~= 'string' then
    return {0, 'n', ''}
end
return {0, 't', value}

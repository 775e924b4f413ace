-- SPDX-License-Identifier: MIT
--
-- Tests the account's privileges by executing each required command on a temporary key.
--
--   KEYS[1]  "{prefix}", the start of all store-wide key names
--
-- Returns the names of the commands that were denied.

--- @include "includes/streams"

local key = KEYS[1] .. ':noop'
local commands = {
    {'DEL', key}, {'TIME'}, {'EXISTS', key}, {'PUBLISH', key, ''}, {'PUBSUB', 'NUMSUB', key},
    -- strings
    {'GET', key}, {'SET', key, '1', 'PX', '1000'}, {'INCR', key}, {'PERSIST', key},
    {'MGET', key}, {'SETRANGE', key, '0', ''}, {'PEXPIRE', key, '1000'}, {'PEXPIREAT', key, '1'},
    {'UNLINK', key}, {'DEL', key},
    -- hashes
    {'HSET', key, 'a', '1'}, {'HSETNX', key, 'a', '1'}, {'HGET', key, 'a'}, {'HMGET', key, 'a'},
    {'HGETALL', key}, {'HINCRBY', key, 'a', '1'}, {'HLEN', key}, {'HEXISTS', key, 'a'},
    {'HSCAN', key, '0'}, {'HRANDFIELD', key, '1', 'WITHVALUES'}, {'HDEL', key, 'a'}, {'DEL', key},
    -- sorted sets and sets
    {'ZADD', key, '1', 'a'}, {'ZSCORE', key, 'a'}, {'ZCARD', key}, {'ZCOUNT', key, '0', '1'},
    {'ZRANGE', key, '0', '0'}, {'ZRANGEBYSCORE', key, '0', '1'}, {'ZSCAN', key, '0'},
    {'ZREMRANGEBYSCORE', key, '0', '0'}, {'ZREM', key, 'a'}, {'ZPOPMAX', key},
    {'ZREMRANGEBYRANK', key, '0', '0'}, {'SADD', key, 'a'}, {'SMEMBERS', key}, {'DEL', key},
    -- streams
    {'XGROUP', 'CREATE', key, GROUP, '0', 'MKSTREAM'}, {'XADD', key, '*', 'j', ''}, {'XLEN', key},
    {'XRANGE', key, '-', '+', 'COUNT', '1'}, {'XREVRANGE', key, '+', '-', 'COUNT', '1'},
    {'XREADGROUP', 'GROUP', GROUP, 'w', 'COUNT', '1', 'STREAMS', key, '>'},
    {'XINFO', 'STREAM', key}, {'XPENDING', key, GROUP}, {'XCLAIM', key, GROUP, 'w', '0', '1-1'},
    {'XACK', key, GROUP, '1-1'}, {'XDEL', key, '1-1'},
    {'XGROUP', 'DELCONSUMER', key, GROUP, 'w'}, {'DEL', key},
}

-- The wording depends on the server version.
local function is_permission_error(err)
    return err:find('NOPERM') or err:find('ACL failure') or err:find("can't run this command") or
        err:find("can't access") or err:find("can't publish")
end

local denied = {}
for _, command in ipairs(commands) do
    local reply = redis.pcall(unpack(command))
    if type(reply) == 'table' and reply.err and is_permission_error(reply.err) then
        denied[#denied + 1] = command[1]
    end
end
return denied

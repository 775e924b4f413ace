-- SPDX-License-Identifier: MIT
--
-- Tells when the coordinator must run its next round for a queue (doc/internals/coordination.md).
-- The hash :coordinator has these fields, each of which may be missing:
--
--   claim, claimed_until  the token of the process that runs a round, and when its claim expires
--   wake_at, flags        as stored by the last round
--   sequence              see includes/blocked.lua
--
-- A token has 63 bits, which a Lua number cannot hold. It must stay a string.

--- @include "includes/base"

-- A queue that has none of these keys has only had plain jobs.
local function coordinator_keys(queue)
    return queue .. ':coordinator', queue .. ':journal', queue .. ':arrivals'
end

-- Returns the fields of jobq_queue_status: the flags, the due time and the end of the claim.
local function queue_status(queue, now)
    local key, journal, arrivals = coordinator_keys(queue)
    if call('EXISTS', key, journal, arrivals) == 0 then
        return 0, 0, 0
    end
    local stored = call('HMGET', key, 'flags', 'wake_at', 'claimed_until')
    local due_at = math.min(tonumber(stored[2] or 0), NEVER)
    local claimed_until = tonumber(stored[3] or 0)
    if (due_at == 0 or due_at > now) and call('XLEN', journal) + call('EXISTS', arrivals) > 0 then
        due_at = now
    end
    return tonumber(stored[1] or 0), due_at, claimed_until > now and claimed_until or 0
end

-- Returns when an idle worker could next run a round. The time may be in the past, or NEVER.
local function next_round_time(queue, now)
    local flags, due_at, claimed_until = queue_status(queue, now)
    if has_flag(flags, JOBQ_QUEUE_HAS_RUNNABLE) then
        due_at = now
    end
    return due_at > 0 and math.max(due_at, claimed_until) or NEVER
end

-- SPDX-License-Identifier: MIT
--
-- Tells when a queue next needs a round: one run of the coordinator (the code in each worker that
-- applies limits, fires schedules and advances flows). A round is due when the queue's journal of
-- job events has entries, or at the wake-up time that the previous round has set. Only the process
-- that holds the claim, an expiring lock, may run it.
--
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

    local flags, wake_at, claim_end =
        unpack(call('HMGET', key, 'flags', 'wake_at', 'claimed_until'))
    local due_at, claimed_until = math.min(tonumber(wake_at or 0), NEVER), tonumber(claim_end or 0)
    local is_due = due_at ~= 0 and due_at <= now
    if not is_due and call('XLEN', journal) + call('EXISTS', arrivals) > 0 then
        due_at = now
    end
    return tonumber(flags or 0), due_at, claimed_until > now and claimed_until or 0
end

-- Returns when an idle worker could next run a round. The time may be in the past, or NEVER.
local function next_round_time(queue, now)
    local flags, due_at, claimed_until = queue_status(queue, now)
    if has_flag(flags, JOBQ_QUEUE_HAS_RUNNABLE) then
        due_at = now
    end
    return due_at > 0 and math.max(due_at, claimed_until) or NEVER
end

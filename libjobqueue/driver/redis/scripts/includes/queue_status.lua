-- SPDX-License-Identifier: MIT
--
-- Tells when a queue next needs a round.
--
-- The hash :coordinator has these fields, each of which may be missing:
--
--   claim, claimed_until  the token of the process that runs a round, and when its claim expires
--   wake_at, flags        the wake-up time (0: none) and JOBQ_QUEUE_* flags from the last round
--   sequence              a counter that orders blocked jobs
--
-- A token has 63 bits, which a Lua number cannot hold. It must stay a string.

--- @include "includes/base"

-- Returns the keys that can make a round due.
local function coordinator_keys(queue)
    return queue .. ':coordinator', queue .. ':journal', queue .. ':arrivals'
end

-- Returns the flags, when the next round is due (0: never), and when the claim ends (0: unclaimed).
local function queue_status(queue, now)
    local key, journal, arrivals = coordinator_keys(queue)
    if call('EXISTS', key, journal, arrivals) == 0 then
        return 0, 0, 0
    end

    local flags, wake_at, claimed_until =
        unpack(call('HMGET', key, 'flags', 'wake_at', 'claimed_until'))

    local due_at = math.min(tonumber(wake_at or 0), NEVER)
    if due_at == 0 or due_at > now then
        local has_events = call('XLEN', journal) + call('EXISTS', arrivals) > 0
        if has_events then
            due_at = now
        end
    end

    claimed_until = tonumber(claimed_until or 0)
    if claimed_until <= now then
        claimed_until = 0
    end
    return tonumber(flags or 0), due_at, claimed_until
end

-- Returns when an idle worker could next run a round. The time may be in the past, or NEVER.
local function next_round_time(queue, now)
    local flags, due_at, claimed_until = queue_status(queue, now)
    if has_flag(flags, JOBQ_QUEUE_HAS_RUNNABLE) then -- a round would let waiting jobs run
        due_at = now
    end
    if due_at > 0 then
        return math.max(due_at, claimed_until)
    end
    return NEVER
end

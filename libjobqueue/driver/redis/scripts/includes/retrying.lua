-- SPDX-License-Identifier: MIT
--
-- Maintains the sorted set :retrying, which lets counts.lua and list.lua find the jobs that wait
-- for another try after a failure. A member is a job id, and its score is the time until which the
-- job counts as retrying.
--
-- A worker may reserve a job without a script, so the job stays in the set until its outcome is
-- recorded, and readers leave out the reserved ones.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"

-- Returns the job's score, or a false value if it is not retrying. A job that is suspended with an
-- error is waiting to retry one of its steps, and counts only until that delay ends.
local function retrying_until(queue, id, meta)
    local failures, crashes, releases, _, _, _, _, suspensions =
        struct.unpack('<i8i8i8i8i8i8i8i8', meta.counters)
    if failures > 0 or crashes > 0 then
        return NEVER
    elseif suspensions > 0 and releases == 0 and meta.available_at > current_time() then
        return call('HEXISTS', queue .. ':detail', ERROR_PREFIX .. id) == 1 and meta.available_at
    end
end

-- Call this when jobs that have run begin to wait or stop being delayed, after their errors and
-- awaited keys have been stored. `jobs` maps their ids to decoded metadata.
local function update_retrying(queue, jobs)
    local attachment_keys, added, removed = {}, {}, {}
    for id in pairs(jobs) do
        table.insert(attachment_keys, attachments_key(queue, id))
    end

    -- A job that awaits an attachment, such as a signal, is not retrying. Few jobs have
    -- attachments, so one command checks for all.
    local may_await = #attachment_keys > 0 and call('EXISTS', unpack(attachment_keys)) > 0
    for id, meta in pairs(jobs) do
        local score = retrying_until(queue, id, meta)
        if score and not (may_await and awaited_key(queue, id)) then
            append_pair(added, score, id)
        else
            table.insert(removed, id)
        end
    end

    call_in_chunks('ZADD', queue .. ':retrying', added)
    call_in_chunks('ZREM', queue .. ':retrying', removed)
end

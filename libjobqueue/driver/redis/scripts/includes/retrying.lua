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

-- Returns until when a job counts as retrying, or a false value if it does not.
--
-- After a failure or crash there is no end time (NEVER). A multi-step job can also retry a single
-- step, which counts as a suspension instead of a failure. Such a job is recognised by having been
-- suspended, never released by its handler, and delayed with a stored error. It counts until that
-- delay ends.
local function retrying_until(queue, id, meta)
    local failures, crashes, releases, _, _, _, _, suspensions =
        struct.unpack('<i8i8i8i8i8i8i8i8', meta.counters)
    if failures > 0 or crashes > 0 then
        return NEVER
    elseif suspensions > 0 and releases == 0 and meta.available_at > current_time() then
        return call('HEXISTS', queue .. ':detail', ERROR_PREFIX .. id) == 1 and meta.available_at
    end
end

-- Adds jobs to :retrying or removes them, according to their counters. `jobs` maps ids to decoded
-- metadata. Call this when jobs that have run begin to wait or stop being delayed. It reads their
-- errors and what they wait for, so store those first.
local function update_retrying(queue, jobs)
    local attachment_keys, added, removed = {}, {}, {}
    for id in pairs(jobs) do
        table.insert(attachment_keys, attachments_key(queue, id))
    end

    -- A job that waits for an attachment (a value stored with it, such as a signal) is not
    -- retrying. Few jobs have attachments, so one command checks for all.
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

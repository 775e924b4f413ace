-- SPDX-License-Identifier: MIT
--
-- Maintains the sorted set :retrying, which lets counts.lua and list.lua find the jobs that wait
-- for another try after a failure. A member is a job id, and its score is the time until which the
-- job counts as retrying.
--
-- A worker may reserve a job with a plain XREADGROUP, which cannot update the set. The job
-- therefore stays in the set until its outcome is recorded, and readers leave out reserved jobs.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"

-- Returns until when a job counts as retrying, or nil if it does not.
local function retrying_until(queue, id, meta)
    local failures, crashes, releases, _stalls, _snoozes, _snoozed_since, _snoozed_for,
        suspensions = struct.unpack('<i8i8i8i8i8i8i8i8', meta.counters)
    if failures > 0 or crashes > 0 then
        return NEVER -- no end time
    end

    -- When one step of a multi-step job fails, no failure is counted. The job instead stores the
    -- error and suspends itself for the step's backoff, during which it counts as retrying.
    local is_suspended = suspensions > 0 and
        releases == 0 and -- otherwise the delay may be one that the handler has asked for
        meta.available_at > current_time()
    if is_suspended and call('HEXISTS', queue .. ':detail', ERROR_PREFIX .. id) == 1 then
        return meta.available_at
    end
    return nil
end

-- Adds jobs to :retrying or removes them, according to their counters. `jobs` maps ids to decoded
-- metadata. Call this when jobs that have run begin to wait or stop being delayed. It reads their
-- errors and what they wait for, so store those first.
local function update_retrying(queue, jobs)
    -- A job that awaits a key is not retrying. Few have attachments, so one command checks for all.
    local attachment_keys = {}
    for id in pairs(jobs) do
        table.insert(attachment_keys, attachments_key(queue, id))
    end
    local any_has_attachments = #attachment_keys > 0 and call('EXISTS', unpack(attachment_keys)) > 0

    local added = {} -- score, id, score, id, ...
    local removed = {} -- ids
    for id, meta in pairs(jobs) do
        local score = retrying_until(queue, id, meta)
        if not score then
            table.insert(removed, id)
        elseif any_has_attachments and awaited_key(queue, id) then
            table.insert(removed, id)
        else
            append_pair(added, score, id)
        end
    end

    call_in_chunks('ZADD', queue .. ':retrying', added)
    call_in_chunks('ZREM', queue .. ':retrying', removed)
end

-- SPDX-License-Identifier: MIT
--
-- The sorted set :retrying has the ids of the jobs of jobq_counts.retrying. A score is the time
-- until which the job counts. A worker may reserve a job without a script, so the job stays in the
-- set until it is settled, and readers leave out the reserved ones.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"

-- Returns the score of a job that awaits nothing, or nothing if it is not retrying.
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

-- SPDX-License-Identifier: MIT
--
-- The sorted set :retrying has the ids of the jobs of jobq_counts.retrying. A score is the time
-- until which the job counts. A worker may reserve a job without a script, so the job stays in the
-- set until it is settled, and readers leave out the reserved ones.

--- @include "includes/attachments"
--- @include "includes/base"
--- @include "includes/detail"

-- Call this when a job that has run begins to wait or stops being delayed, after its error and its
-- awaited key have been stored. `meta` is decoded.
local function update_retrying(queue, id, meta)
    local failures, crashes, releases, _, _, _, _, suspensions =
        struct.unpack('<i8i8i8i8i8i8i8i8', meta.counters)
    local score
    if failures > 0 or crashes > 0 then
        score = NEVER
    elseif suspensions > 0 and releases == 0 and meta.available_at > current_time() then
        score = call('HEXISTS', queue .. ':detail', ERROR_PREFIX .. id) == 1 and meta.available_at
    end
    if score and not awaited_key(queue, id) then
        call('ZADD', queue .. ':retrying', score, id)
    else
        call('ZREM', queue .. ':retrying', id)
    end
end

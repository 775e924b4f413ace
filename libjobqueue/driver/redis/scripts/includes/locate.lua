-- SPDX-License-Identifier: MIT
--
-- Finds a job in a queue by its id.

--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/records"
--- @include "includes/streams"

-- Returns the job's location, or nil if it does not exist.
local function locate(queue, id)
    local location = call('HGET', queue .. ':ids', id)
    if location then
        return location
    elseif call('HEXISTS', queue .. ':jobs', id) == 1 then
        return IN_RECORDS
    end

    -- A malformed entry written by another program is not in :ids. It is given the id
    -- "malformed-PRIORITY-ENTRY_ID", which contains its location.
    local priority, entry_id = id:match('^malformed%-(%d%d?)%-(%d+%-%d+)$')
    if priority and read_entry(queue .. ':p' .. priority, entry_id) then
        return priority .. ':' .. entry_id
    end
    return nil
end

-- Deletes the job if its retention has ended, and returns whether it still exists. An id can thus
-- be reused without waiting for maintenance.
local function exists_after_expiring(queue, id)
    if not locate(queue, id) then
        return false
    end
    local expires_at = call('ZSCORE', queue .. ':expiry', id)
    if not expires_at or tonumber(expires_at) > current_time() then
        return true
    end
    -- Redis enforces maxmemory only at a script's first write. The deletions below would therefore
    -- let a push store its jobs on a full server, so check the memory first.
    fail_at_maxmemory(queue)
    delete_finished_job(queue, id)
    return false
end

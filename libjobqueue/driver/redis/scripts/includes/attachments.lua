-- SPDX-License-Identifier: MIT
--
-- A job's attachments are the fields of the hash :job:ID:attachments. Their keys are never empty,
-- so the field '' holds the awaited key, or '' for none. The hash :attached lists the jobs that
-- have such a hash.

--- @include "includes/base"

local AWAITED_FIELD = ''

local function attachments_key(queue, id)
    return queue .. ':job:' .. id .. ':attachments'
end

local function job_has_attachments(queue, id)
    return call('HEXISTS', queue .. ':attached', id) == 1
end

-- Returns nil if the job awaits no key.
local function awaited_key(queue, id)
    local key = call('HGET', attachments_key(queue, id), AWAITED_FIELD)
    return key ~= '' and key or nil
end

local function stop_awaiting(queue, id)
    if awaited_key(queue, id) then
        call('HSET', attachments_key(queue, id), AWAITED_FIELD, '')
    end
end

local function delete_attachments(queue, id)
    if call('UNLINK', attachments_key(queue, id)) == 1 then
        call('HDEL', queue .. ':attached', id)
    end
end

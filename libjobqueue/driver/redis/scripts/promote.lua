-- SPDX-License-Identifier: MIT
--
-- Makes the delayed jobs that are due ready, in order of due time. A job that is subject to the
-- limits of a group becomes blocked instead, until those allow it to run. The script also deletes
-- done and dead jobs whose retention has ended.
--
--   KEYS[1]  "{prefix:queue}", the start of the queue's key names
--   ARGV[1]  maximum number of jobs
--
-- Returns the number of jobs promoted or deleted.

--- @include "includes/base"
--- @include "includes/delete_job"
--- @include "includes/store_ready"

local queue = KEYS[1]
local limit = tonumber(ARGV[1])
local now = current_time()

allow_writes_at_maxmemory(queue)
local promoted = promote_due_jobs(queue, limit)
local expired = call('ZRANGEBYSCORE', queue .. ':expiry', '-inf', now, 'LIMIT', 0, limit - promoted)
for _, id in ipairs(expired) do
    delete_finished_job(queue, id)
end
return promoted + #expired

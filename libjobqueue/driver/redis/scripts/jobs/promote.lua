-- SPDX-License-Identifier: MIT
--
-- Promotes the delayed jobs that are due, in order of due time, and deletes done and dead jobs
-- whose retention has ended.
--
--   KEYS[1]  "{prefix:queue}"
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

-- SPDX-License-Identifier: MIT
--
-- Retries or deletes dead jobs.
--   KEYS[1]    base key of the queue
--   ARGV[1]    0 retry, 1 delete
--   ARGV[2]    1 for a dry run
--   ARGV[3..]  job ids
-- Returns one result per id: 0 success, 1 no such dead job, 2 its unique key is in use, 3 its retention has ended.
local q, answer, now = KEYS[1], {}, clock()
local claimed = {}
for i = 3, #ARGV do
    local id = ARGV[i]
    local r = call('ZSCORE', q .. ':dead', id) and call('HGET', q .. ':jobs', id)
    local result = r and 0 or 1
    if r then
        local s, p, _, _, _, j = rest_parts(r)
        local _, _, unique = identity(j, id)
        if ARGV[1] == '0' and tonumber(call('ZSCORE', q .. ':expiry', id) or now + 1) <= now then
            result = 3
        elseif ARGV[1] == '0' and unique and (claimed[unique] or call('HEXISTS', q .. ':unique', unique) == 1) then
            result = 2
        elseif ARGV[2] == '0' then
            call('ZREM', q .. ':dead', id)
            call('ZREM', q .. ':expiry', id)
            call('HDEL', q .. ':jobs', id)
            if ARGV[1] == '1' then
                forget_job(q, id, nil)
            else
                local _, fence, enqueued = standing(s, '', 0)
                line_up(q, p, id, j, standing_pack(is_traced(s), 0, fence, enqueued, now, now, ZEROS))
                if unique then
                    call('HSET', q .. ':unique', unique, id)
                end
            end
        elseif unique then
            claimed[unique] = true
        end
    end
    answer[#answer + 1] = result
end
return answer

-- SPDX-License-Identifier: MIT
--
-- Wakes idle workers (wait.c) and clients that are waiting for a job to finish (wait_job.c).
--
-- The sorted set :idle lists the Pub/Sub channels of a queue's idle workers, scored by the time of
-- their last job. Workers that watch many queues share one channel, which has the score 'inf' and
-- is sent the queue's key (watch.lua).

--- @include "includes/base"

-- Wakes up to `count` of a queue's most recently idle workers, skipping those that have
-- disconnected. The message is 'ready' (reserve now) or 'poll' (run poll.lua again). Returns
-- whether there were that many. The shared channel comes first and does not count.
--
-- This order keeps light traffic on few workers. Each one that gets jobs also writes metrics.
local function wake_workers(queue, message, count)
    while count > 0 do
        local entry = call('ZPOPMAX', queue .. ':idle')
        local channel = entry[1]
        local score = entry[2]
        if not channel then
            return false
        elseif score == 'inf' then
            redis.pcall('PUBLISH', channel, queue)
        elseif redis.pcall('PUBLISH', channel, message) ~= 0 then
            count = count - 1
        end
    end
    return true
end

local has_no_idle_workers = {} -- by queue

-- Wakes one worker. Once none is left, further calls need no command.
local function wake_worker(queue, message)
    if not has_no_idle_workers[queue] then
        has_no_idle_workers[queue] = not wake_workers(queue, message, 1)
    end
end

-- Only one idle worker, named in :timer, wakes up for the queue's next delayed job. When the due
-- time changes or that worker leaves, this deletes the key and asks an idle worker to poll. That
-- worker reads the due time and becomes the new owner of :timer.
local function reset_timer(queue)
    call('DEL', queue .. ':timer')
    wake_worker(queue, 'poll')
end

-- Whether a client is waiting for one of the queue's jobs to finish.
local function has_waiters(queue)
    return call('EXISTS', queue .. ':has_waiters') == 1
end

-- Tells waiting clients to check a job again, through the stream :finished that they read.
local function notify_finished(queue, location, id)
    call('XADD', queue .. ':finished', 'MAXLEN', '~', 1000, '*', location, id)
    call('PEXPIRE', queue .. ':finished', HOUR_MS)
end

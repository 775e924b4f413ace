-- SPDX-License-Identifier: MIT
--
-- Makes a queue due for maintenance in the store-wide sorted set :due. On a Cluster the queue's own
-- scripts cannot do this, because that key is in another hash slot.
--
--   KEYS[1]  "{prefix}"
--   ARGV[1]  queue name
--
-- Returns nothing.

--- @include "includes/base"

allow_writes_at_maxmemory(PREFIX)
call('ZADD', PREFIX .. ':due', 'LT', current_time(), ARGV[1])

-- SPDX-License-Identifier: MIT
--
-- Fragments with which one query inspects all queues that a worker lists in :queue_list.

-- fragment: listed_queues
-- The table `listed`. :queue_list is a JSON array of hexadecimal names, so that one prepared
-- statement serves any number of queues. For "mail" and "sms", ["6d61696c", "736d73"] becomes:
--
--   number  hex_name
--   1       6d61696c
--   2       736d73
JSON_TABLE(
    CONVERT(:queue_list USING utf8mb4),
    '$[*]' COLUMNS (number FOR ORDINALITY, hex_name VARCHAR(258) PATH '$')
) listed

-- fragment: coordinators
-- `listed`, joined with each queue's coordinator `c`, which is NULL if it has never run.
{listed_queues}
LEFT JOIN jobqueue_coordinator c FORCE INDEX (PRIMARY) ON c.queue = UNHEX(listed.hex_name)

-- fragment: coordinator_columns
-- What status.c reads from each row of {coordinators}.
listed.number,
c.flags,
c.wake_at,
IF(c.claimed_until > {now}, c.claimed_until, 0),
{has_journal(UNHEX(listed.hex_name))}

-- fragment: is_any_coordinator_due
(SELECT 1 FROM {coordinators}
 WHERE IFNULL(c.claimed_until, 0) <= {now}
    AND (
        c.flags & {QUEUE_HAS_RUNNABLE}
        OR c.wake_at BETWEEN 1 AND {now}
        OR {has_journal(UNHEX(listed.hex_name))}
    )
 LIMIT 1) IS NOT NULL

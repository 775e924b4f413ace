-- SPDX-License-Identifier: MIT
--
-- The activity log. Callers say how much to read or keep as a total weight. With a total of 4:
--
--     at     weight  weight_of_newer
--     10:02  1       0                read or kept
--     10:01  5       1                read or kept, because the newer entries weigh less than 4
--     10:00  1       6                excess

-- name: activity_add
-- An existing entry is merged with the new one.
-- params: kind, queue, at, label, weight, sum1, sum2, sum3, sum4, peak, data
INSERT INTO jobqueue_activity (kind, queue, at, label, weight, sum1, sum2, sum3, sum4, peak, data)
VALUES [(:kind, :queue, :at, :label, :weight, :sum1, :sum2, :sum3, :sum4, :peak, :data),]
ON DUPLICATE KEY UPDATE
    sum1 = sum1 + VALUES(sum1),
    sum2 = sum2 + VALUES(sum2),
    sum3 = sum3 + VALUES(sum3),
    sum4 = sum4 + VALUES(sum4),
    peak = GREATEST(peak, VALUES(peak)),
    data = VALUES(data);

-- fragment: newest_of_queue
-- Has no rows if :queue is NULL. No weight is below 1, so :total_weight rows are always enough.
SELECT queue, at, label, weight
FROM jobqueue_activity FORCE INDEX (PRIMARY)
WHERE kind = :kind
    AND queue = :queue
    AND at >= :since
    AND at < :before
ORDER BY at DESC, label DESC
LIMIT :total_weight

-- fragment: newest_of_all_queues
-- Has rows only if :queue is NULL.
SELECT queue, at, label, weight
FROM jobqueue_activity FORCE INDEX (jobqueue_activity_at)
WHERE kind = :kind
    AND :queue IS NULL
    AND at >= :since
    AND at < :before
ORDER BY at DESC
LIMIT :total_weight

-- name: activity_get
-- Returns the newest entries. The subquery sorts only their keys, and the join adds their data.
-- params: kind, queue, since, before, total_weight
SELECT entry.queue, entry.label, entry.at, entry.weight,
    entry.sum1, entry.sum2, entry.sum3, entry.sum4, entry.peak, entry.data
FROM (
    SELECT queue, at, label,
        SUM(weight) OVER (ORDER BY at DESC, queue DESC, label DESC) - weight AS weight_of_newer
    FROM (({newest_of_queue}) UNION ALL ({newest_of_all_queues})) newest
) weighed
STRAIGHT_JOIN jobqueue_activity entry FORCE INDEX (PRIMARY)
    ON entry.kind = :kind
    AND entry.queue = weighed.queue
    AND entry.at = weighed.at
    AND entry.label = weighed.label
WHERE weighed.weight_of_newer < :total_weight
ORDER BY weighed.weight_of_newer;

-- name: old_activity_delete
-- params: kind, keep_since, limit
DELETE FROM jobqueue_activity WHERE kind = :kind AND at < :keep_since LIMIT :limit;

-- name: excess_activity_get
-- Finds a queue's newest excess entry (10:00 in the example), without locking anything.
-- params: kind, queue, total_weight
SELECT at, label
FROM (
    SELECT at, label,
        SUM(weight) OVER (ORDER BY at DESC, label DESC) - weight AS weight_of_newer
    FROM jobqueue_activity FORCE INDEX (PRIMARY)
    WHERE kind = :kind AND queue = :queue
) weighed
WHERE weight_of_newer >= :total_weight
ORDER BY weight_of_newer
LIMIT 1;

-- name: excess_activity_delete
-- Deletes the given entry and all older ones.
-- params: kind, queue, at, label
DELETE FROM jobqueue_activity
WHERE kind = :kind
    AND queue = :queue
    AND (at < :at OR (at = :at AND label <= :label));

-- name: oldest_activity_lock
-- Returns the oldest entries without their data. The caller then deletes them.
-- params: kind, queue, limit
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, '' AS data
FROM jobqueue_activity FORCE INDEX (PRIMARY)
WHERE kind = :kind AND queue = :queue
ORDER BY at, label
LIMIT :limit
FOR UPDATE;

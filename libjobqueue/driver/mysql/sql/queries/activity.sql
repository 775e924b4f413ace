-- SPDX-License-Identifier: MIT
--
-- Queries for the activity log, in which workers record metrics and recent jobs for the dashboard.
-- An entry (jobq_activity) is identified by its kind, queue, time and label. Each has a weight of
-- at least 1, and the amount to read or keep is given as a total weight. activity.c runs them.
-- common.sql explains the notation, and ../schema.sql the columns.

-- name: activity_add
-- An entry that already exists is merged with the new one.
-- params: kind, queue, at, label, weight, sum1, sum2, sum3, sum4, peak, data
INSERT INTO jobqueue_activity (kind, queue, at, label, weight, sum1, sum2, sum3, sum4, peak, data)
VALUES [(:kind, :queue, :at, :label, :weight, :sum1, :sum2, :sum3, :sum4, :peak, :data),]
ON DUPLICATE KEY UPDATE sum1 = sum1 + VALUES(sum1), sum2 = sum2 + VALUES(sum2),
    sum3 = sum3 + VALUES(sum3), sum4 = sum4 + VALUES(sum4), peak = GREATEST(peak, VALUES(peak)),
    data = VALUES(data);

-- name: activity_get
-- Returns the newest entries until their weights add up to :weight. Only one half of the UNION has
-- rows: the first for one queue, or the second for all queues (:queue is NULL). No weight is below
-- 1, so the weight also limits the number of rows.
-- params: kind, queue, since, before, weight
SELECT a.queue, a.label, a.at, a.weight, a.sum1, a.sum2, a.sum3, a.sum4, a.peak, a.data
FROM (
    SELECT queue, at, label,
        SUM(weight) OVER (ORDER BY at DESC, queue DESC, label DESC) - weight AS newer_weight
    FROM (
        (SELECT queue, at, label, weight FROM jobqueue_activity FORCE INDEX (PRIMARY)
         WHERE kind = :kind AND queue = :queue AND at >= :since AND at < :before
         ORDER BY at DESC, label DESC LIMIT :weight)
        UNION ALL
        (SELECT queue, at, label, weight FROM jobqueue_activity FORCE INDEX (jobqueue_activity_at)
         WHERE kind = :kind AND :queue IS NULL AND at >= :since AND at < :before
         ORDER BY at DESC LIMIT :weight)
    ) newest
) w STRAIGHT_JOIN jobqueue_activity a FORCE INDEX (PRIMARY)
    ON a.kind = :kind AND a.queue = w.queue AND a.at = w.at AND a.label = w.label
WHERE w.newer_weight < :weight ORDER BY w.newer_weight;

-- name: excess_activity_get
-- Finds where to trim a queue's log: the newest entry whose newer entries already weigh :weight or
-- more. Unlike a DELETE, this query locks nothing.
-- params: kind, queue, weight
SELECT at, label FROM (
    SELECT at, label,
        SUM(weight) OVER (ORDER BY at DESC, label DESC) - weight AS newer_weight
    FROM jobqueue_activity FORCE INDEX (PRIMARY) WHERE kind = :kind AND queue = :queue
) w WHERE newer_weight >= :weight ORDER BY newer_weight LIMIT 1;

-- name: excess_activity_delete
-- Deletes the given entry and all older ones.
-- params: kind, queue, at, label
DELETE FROM jobqueue_activity
WHERE kind = :kind AND queue = :queue AND (at < :at OR (at = :at AND label <= :label));

-- name: old_activity_delete
-- params: kind, since, limit
DELETE FROM jobqueue_activity WHERE kind = :kind AND at < :since LIMIT :limit;

-- name: oldest_activity_lock
-- Returns the oldest entries without their data. The caller then deletes them.
-- params: kind, queue, limit
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, ''
FROM jobqueue_activity FORCE INDEX (PRIMARY) WHERE kind = :kind AND queue = :queue
ORDER BY at, label LIMIT :limit FOR UPDATE;

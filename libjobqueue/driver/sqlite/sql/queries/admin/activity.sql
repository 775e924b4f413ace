-- SPDX-License-Identifier: MIT
--
-- The activity log. An entry is identified by its kind, queue, time (`at`) and label.

-- name: add_activity
-- Several workers can report on the same period, so an existing entry accumulates their values.
-- params: kind, queue, at, label, weight, sum1, sum2, sum3, sum4, peak, data
INSERT INTO jobqueue_activity (kind, queue, at, label, weight, sum1, sum2, sum3, sum4, peak, data)
VALUES (:kind, :queue, :at, :label, :weight, :sum1, :sum2, :sum3, :sum4, :peak, :data)
ON CONFLICT DO UPDATE
SET sum1 = sum1 + excluded.sum1,
    sum2 = sum2 + excluded.sum2,
    sum3 = sum3 + excluded.sum3,
    sum4 = sum4 + excluded.sum4,
    peak = max(peak, excluded.peak),
    data = excluded.data;

-- name: get_queue_activity
-- params: kind, since, before, queue
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM jobqueue_activity
WHERE kind = :kind
    AND queue = :queue
    AND at >= :since
    AND at < :before
ORDER BY at DESC, label DESC;

-- name: get_all_activity
-- params: kind, since, before
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM jobqueue_activity
WHERE kind = :kind
    AND at >= :since
    AND at < :before
ORDER BY at DESC;

-- name: delete_old_activity
-- params: kind, keep_since, limit
DELETE FROM jobqueue_activity
WHERE rowid IN (
    SELECT rowid FROM jobqueue_activity WHERE kind = :kind AND at < :keep_since LIMIT :limit
);

-- name: delete_excess_activity
-- Keeps the newest entries until their weights add up to :weight_to_keep. If that is 5:
--
--   at     weight  weight_of_newer
--   10:02  3       0                kept
--   10:01  4       3                kept
--   10:00  1       7                deleted
-- params: kind, queue, weight_to_keep
DELETE FROM jobqueue_activity
WHERE rowid IN (
    SELECT id
    FROM (
        SELECT rowid AS id,
            total(weight) OVER (ORDER BY at DESC, label DESC) - weight AS weight_of_newer
        FROM jobqueue_activity
        WHERE kind = :kind AND queue = :queue
    )
    WHERE weight_of_newer >= :weight_to_keep
);

-- name: get_oldest_activity
-- The caller is about to delete these entries, and does not need their data.
-- params: kind, queue, limit
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, '' AS data
FROM jobqueue_activity
WHERE kind = :kind AND queue = :queue
ORDER BY at, label
LIMIT :limit;

-- name: delete_activity
-- params: kind, queue, at, label
DELETE FROM jobqueue_activity WHERE kind = :kind AND queue = :queue AND at = :at AND label = :label;

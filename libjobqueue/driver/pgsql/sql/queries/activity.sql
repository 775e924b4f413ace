-- SPDX-License-Identifier: MIT

-- name: add_activity
-- params: queues, labels, data, numbers
SELECT @.add_activity(:queues, :labels, :data, :numbers);

-- name: get_activity
-- params: kind, queue, since, weight, before
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM @.get_activity(:kind, :queue, :since, :weight, :before);

-- name: pop_activity
-- params: kind, queue, weight, max_entries
SELECT queue, label, at, weight, sum1, sum2, sum3, sum4, peak, data
FROM @.pop_activity(:kind, :queue, :weight, :max_entries);

-- name: trim_activity
-- params: kind, queue, since, weight, max_expired
SELECT @.trim_activity(:kind, :queue, :since, :weight, :max_expired);

-- SPDX-License-Identifier: MIT

-- name: push_plain
-- params: id, queue, name, version, rank, due, header, body
SELECT @.push_plain(:id, :queue, :name, :version, :rank, :due, :header, :body);

-- name: push_single
-- params: id, queue, name, version, rank, due, unique_key, header, body, max_wait
-- params: group, journaled, tracked, dedup_ms
SELECT result, owner_id FROM @.push_single(
    :id, :queue, :name, :version, :rank, :due, :unique_key, :header, :body, :max_wait, :group,
    :journaled, :tracked, :dedup_ms);

-- name: push_batch
-- params: ids, queues, names, versions, ranks, delays, times, keys, headers, bodies, max_waits
-- params: groups, flags, dedups_ms
SELECT result, owner_id, item FROM @.push_items(
    :ids, :queues, :names, :versions, :ranks, :delays, :times, :keys, :headers, :bodies,
    :max_waits, :groups, :flags, :dedups_ms);

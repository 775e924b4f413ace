-- SPDX-License-Identifier: MIT
--
-- The statements with which push.c stores jobs. Each calls a function of ../functions/push*.sql.
--
--   name, version  select the job's handler
--   rank           the priority as a sort key; lower ranks are delivered first
--   due            0 for now, a Unix time in ms, or a negated delay (-5000 is in five seconds)
--   header, body   the job's encoded options and arguments
--   max_wait       if another job holds unique_key: NULL keeps that job, and a number replaces it,
--                  postponing it by at most that many ms in total (0 for no limit)
--   group          the tenant or other group whose limits apply to the job
--   journaled      the job belongs to a chain, batch or graph, which must be told when it ends
--   tracked        the job's result is kept after it is done
--   dedup_ms       how long the id stays taken after the job has ended
--
-- `@.` stands for the store's schema. common.sql explains the notation.

-- name: push_plain
-- The fast path for one job that has a generated id and needs none of push_single's additional
-- parameters. Such a job cannot conflict with another.
-- params: id, queue, name, version, rank, due, header, body
SELECT @.push_plain(:id, :queue, :name, :version, :rank, :due, :header, :body);

-- name: push_single
-- Pushes one job with any options. `result` is a PUSH_* value or an error code. After a conflict,
-- owner_id is the job that holds the unique key.
-- params: id, queue, name, version, rank, due, unique_key, header, body, max_wait
-- params: group, journaled, tracked, dedup_ms
SELECT result, owner_id FROM @.push_single(
    :id, :queue, :name, :version, :rank, :due, :unique_key, :header, :body, :max_wait, :group,
    :journaled, :tracked, :dedup_ms);

-- name: push_batch
-- Pushes many jobs atomically, given as parallel arrays. `delays` and `times` replace `due`, and
-- `flags` has bits for `journaled` and `tracked`. Returns a row for each job whose result is not
-- PUSH_STORED, with its position in `item`.
-- params: ids, queues, names, versions, ranks, delays, times, keys, headers, bodies, max_waits
-- params: groups, flags, dedups_ms
SELECT result, owner_id, item FROM @.push_items(
    :ids, :queues, :names, :versions, :ranks, :delays, :times, :keys, :headers, :bodies,
    :max_waits, :groups, :flags, :dedups_ms);

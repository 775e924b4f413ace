-- SPDX-License-Identifier: MIT
--
-- Calls of the stored functions for administration, which describe the parameters.

-- name: update_jobs
-- params: ids, action, states, only_plain, dry_run, fresh, fences, header, body, history
SELECT * FROM @.update_jobs(
    :ids,
    :action,
    :states,
    :only_plain,
    :dry_run,
    :fresh,
    :fences,
    :header, :body, :history
);

-- name: change_queue
-- params: source, target, dead, dry_run, ids, fences, times
SELECT * FROM @.change_queue(:source, :target, :dead, :dry_run, :ids, :fences, :times);

-- name: set_control
-- params: action, queue, ttl, attribution
SELECT * FROM @.set_control(:action, :queue, :ttl, :attribution);

-- name: cancel
-- params: ids, request, reason, history_entry, hook_numbers, hook_strings, keeps_ms, deletes
-- params: skip_locked, only_reserved, withdraws, skip_with_attachments
SELECT * FROM @.cancel(:ids, :request, :reason, :history_entry, :hook_numbers, :hook_strings,
    :keeps_ms, :deletes, :skip_locked, :only_reserved, :withdraws, :skip_with_attachments);

-- name: clear
-- params: queue, limit, keeps_attached
SELECT @.clear(:queue, :limit, :keeps_attached);

-- name: get_capacity
-- params: queue
SELECT @.get_capacity(:queue);

-- name: set_capacity
-- params: queue, value
SELECT @.set_capacity(:queue, :value);

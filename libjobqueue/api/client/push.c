/* SPDX-License-Identifier: MIT
 *
 * Pushes messages (new jobs), singly or in a batch. A push has three stages:
 *
 * 1. Each message is validated and encoded as an "item" (jobq_push), which is what a driver takes.
 * 2. All valid items are sent in one store call, which sets a result in each of them.
 * 3. That result, a JOBQ_PUSH_* value or an error, is copied to the message for the caller.
 *
 * A push allocates no memory once the buffers of the handle and the message have grown.
 */
#include <string.h>

#include "core/client/capacity.h"
#include "core/client/message.h"
#include "core/client/view.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/deferred.h"
#include "util/alloc.h"
#include "util/str.h"

/* Sets the message's result, updates the handle's counters and returns `rc`. If that is an error
 * code, the message also gets a copy of the thread's last error. */
static int set_result(jobq_queue *queue, jobq_message *message, int rc)
{
    message->result = rc;
    if (rc == JOBQ_PUSH_STORED)
        jobq__counters_of(queue)[JOBQ__COUNT_PUSHED]++;
    if (rc < 0) {
        jobq__counters_of(queue)[JOBQ__COUNT_PUSH_REJECTED]++;
        jobq__error_save(&message->error);
    }
    return rc;
}

/* ---- rejected messages ----------------------------------------------------------------------- */

/* Sets the error for on_duplicate=error. message->id has already been replaced by the id of the job
 * that holds the unique key. */
static int fail_duplicate_key(const jobq_message *message, const jobq_push *item)
{
    return jobq__error_set_subject(JOBQ_EEXISTS, message->id, strlen(message->id),
                                   "job \"%s\" of queue \"%.*s\" has the unique key \"%.*s\"",
                                   message->id, (int)item->queue.n, (const char *)item->queue.p,
                                   (int)item->unique.n, (const char *)item->unique.p);
}

/* Sets and returns the error for an item that the store has refused. */
static int fail_rejected(jobq_queue *queue, const jobq_message *message, const jobq_push *item,
                         jobq__full_queue *capacity_cache)
{
    switch (item->result) {
    case JOBQ_EEXISTS:
        return jobq__error_set_subject(JOBQ_EEXISTS, message->id, strlen(message->id),
                                       "a job with the id \"%s\" already exists", message->id);
    case JOBQ_EFULL:
        return jobq__capacity_error(queue, item->queue, capacity_cache);
    case JOBQ_EGUARD:
        return jobq__error_set_subject(JOBQ_EGUARD, message->id, strlen(message->id),
                                       "the guard of job \"%s\" was false; nothing was stored",
                                       message->id);
    case JOBQ_ELIMIT:
        return jobq__error_set(JOBQ_ELIMIT,
                               "job \"%s\" is too large for the store: its body has %zu byte%s",
                               message->id, item->body.n, jobq__plural((int64_t)item->body.n));
    default:
        return jobq__error_set(item->result, "job \"%s\" was rejected by the store", message->id);
    }
}

/* Translates the store's answer for one item into the message's result, and returns that. */
static int set_result_from_item(jobq_queue *queue, jobq_message *message, const jobq_push *item,
                                jobq__full_queue *capacity_cache)
{
    const jobq__settings *settings = &message->options->s;

    jobq__error_clear();
    if (item->result == JOBQ_PUSH_STORED)
        return set_result(queue, message, JOBQ_PUSH_STORED);
    if (item->result == JOBQ_EEXISTS && settings->idempotent)
        return set_result(queue, message, JOBQ_PUSH_CONFLICT);
    if (item->result < 0)
        return set_result(queue, message, fail_rejected(queue, message, item, capacity_cache));
    /* The unique key was taken. The caller gets the id of the job that holds it now. */
    memcpy(message->id, item->key_owner, sizeof(item->key_owner));
    if (item->result == JOBQ_PUSH_CONFLICT && settings->on_duplicate == JOBQ__ON_DUPLICATE_ERROR)
        return set_result(queue, message, fail_duplicate_key(message, item));
    return set_result(queue, message, item->result);
}

/* ---- single push ----------------------------------------------------------------------------- */

/* Gives the message the error of a failed store call, and returns its code. The error names the
 * job's id as its `subject`, so that the caller can look the job up after a lost reply. */
static int set_store_error(jobq_message *message, int rc)
{
    jobq__error_save(&message->error);
    memcpy(message->error.subject, message->id, strlen(message->id) + 1);
    message->result = rc;
    return jobq__error_restore(&message->error);
}

/* Validates and encodes a message. Returns 0 or an error code.
 *
 * A unique or idempotent push must look for a duplicate, which inside the application's database
 * transaction would lock rows until the commit. Such a push is therefore "deferred": it is only
 * noted now, and applied after the commit (orchestration/coordinator/deferred.h). */
static int prepare_item(jobq_queue *queue, jobq_message *message, jobq_push *item)
{
    char name[JOBQ__OPTION_NAME_SIZE];
    int rc =
        jobq__message_prepare(message, jobq_queue_default(queue), queue->conf->s.max_payload, item);

    jobq__has_pushed = true;
    if (rc < 0 || !queue->in_transaction || !(item->unique.p || item->idempotent))
        return rc;
    if (item->on_duplicate == JOBQ_DUPLICATE_ERROR) {
        jobq__conf_format_merged_name(message->options, "on_duplicate", name, sizeof(name));
        return jobq__error_invalid(
            name,
            "option \"%s\" cannot be \"error\" in a transaction, because "
            "duplicates are detected after the commit; use \"keep\", or push "
            "outside the transaction",
            name);
    }
    rc = jobq__deferred_encode_push(&message->deferred, item);
    item->deferred = jobq__slice(message->deferred.p, message->deferred.n);
    return rc;
}

/* Chooses the connection for the push. Returns 0 or an error code. Items with a unique key need two
 * precautions:
 *
 * - They use the library's own connection to a database server, so that the application's
 *   connection does not keep the key locked.
 * - Earlier deferred pushes are applied first, because they may have the same key. A push that
 *   replaces a job also waits briefly for any that are locked, so that the later push wins. */
static int prepare_store(jobq_queue *queue, const jobq_push *items, size_t n,
                         jobq__store **store_out)
{
    /* The queue whose deferred pushes are applied. A NULL slice means all queues. */
    const jobq_slice name = n == 1 ? items->queue : jobq__slice(NULL, 0);
    bool has_key = false, replaces = false;
    int rc = 0;

    for (size_t i = 0; i < n; i++) {
        has_key |= items[i].unique.p && !items[i].deferred.p;
        replaces |= items[i].on_duplicate == JOBQ_DUPLICATE_REPLACE;
    }
    *store_out = (has_key ? jobq__queue_for_shared_rows(queue) : queue)->store;
    if (*store_out != queue->store)
        rc = jobq__view_check_database(queue);
    if (rc < 0 || !has_key)
        return rc;
    return replaces ? jobq__deferred_await(*store_out, name)
                    : jobq__deferred_apply(*store_out, name);
}

/* Stores the items and sets their results. If the call as a whole fails, its error code is
 * returned, and is also the result of the items that it affects. */
static int send_items(jobq_queue *queue, jobq_push *items, size_t n)
{
    jobq__store *store;
    const int rc = prepare_store(queue, items, n, &store);

    if (rc == 0)
        return jobq__store_push(store, items, n);
    for (size_t i = 0; i < n; i++)
        items[i].result = rc;
    return rc;
}

static int push_item(jobq_queue *queue, jobq_message *message, jobq_push *item,
                     jobq__full_queue *capacity_cache)
{
    const int rc = jobq__count_if_failed(queue, send_items(queue, item, 1));

    return rc < 0 ? set_store_error(message, rc)
                  : set_result_from_item(queue, message, item, capacity_cache);
}

int jobq_queue_push(jobq_queue *queue, jobq_message *message)
{
    jobq__full_queue capacity_cache = {0};
    jobq_push item;
    int rc;

    jobq__error_clear();
    if (!queue || !message)
        return jobq__error_set(JOBQ_EINVAL, "queue and message must not be NULL");
    rc = prepare_item(queue, message, &item);
    return rc < 0 ? set_result(queue, message, rc)
                  : push_item(queue, message, &item, &capacity_cache);
}

/* ---- batch push ------------------------------------------------------------------------------ */

static int grow_items(jobq_queue *queue, size_t n)
{
    jobq_push *items;

    if (n <= queue->item_capacity)
        return 0;
    items = n > SIZE_MAX / sizeof(*items) ? NULL : jobq__realloc(queue->items, n * sizeof(*items));
    if (!items)
        return jobq__error_nomem();
    queue->items = items;
    queue->item_capacity = n;
    return 0;
}

/* Fills queue->items with the valid messages and returns their count. Invalid messages receive
 * their error. */
static size_t prepare_all(jobq_queue *queue, jobq_message *const *messages, size_t n)
{
    size_t count = 0;

    for (size_t i = 0; i < n; i++) {
        int rc = prepare_item(queue, messages[i], &queue->items[count]);

        if (rc < 0)
            set_result(queue, messages[i], rc);
        else
            count++;
    }
    return count;
}

/* One invalid item, such as one whose guard (push condition) is bad Lua, fails the whole store
 * call. The items are then pushed individually, so that the valid ones are stored and the right
 * message gets the error. */
static bool should_push_individually(int rc)
{
    return rc == JOBQ_EINVAL;
}

/* Sets the result of each valid message, after pushing it again individually if necessary. `rc` is
 * the result of send_items. Returns the number of stored jobs, which can be above 0 even if that
 * call failed. */
static int64_t finish_batch(jobq_queue *queue, jobq_message *const *messages, size_t n, int rc)
{
    struct jobq_error failure;
    jobq_push *item = queue->items;
    jobq__full_queue capacity_cache = {0};
    int64_t stored = 0;

    jobq__error_save(&failure);
    for (size_t i = 0; i < n; i++) {
        if (messages[i]->result < 0)
            continue; /* it was invalid, so it has no item */
        if (should_push_individually(rc) && item->result == rc) {
            stored += push_item(queue, messages[i], item, &capacity_cache) == JOBQ_PUSH_STORED;
        } else if (rc < 0 && item->result == rc) {
            jobq__error_restore(&failure);
            set_store_error(messages[i], rc);
        } else {
            stored +=
                set_result_from_item(queue, messages[i], item, &capacity_cache) == JOBQ_PUSH_STORED;
        }
        item++;
    }
    return stored;
}

int jobq_queue_push_many(jobq_queue *queue, jobq_message *const *messages, size_t n)
{
    size_t count;
    int64_t stored;
    int rc;

    jobq__error_clear();
    if (!queue || (n && !messages) || n > INT32_MAX)
        return jobq__error_set(JOBQ_EINVAL, "expected a queue and 0 to 2147483647 messages");
    for (size_t i = 0; i < n; i++)
        if (!messages[i])
            return jobq__error_set(JOBQ_EINVAL, "message %zu is NULL", i);
    rc = grow_items(queue, n);
    if (rc < 0)
        return rc;

    count = prepare_all(queue, messages, n);
    jobq__error_clear();
    if (count)
        rc = jobq__count_if_failed(queue, send_items(queue, queue->items, count));
    stored = finish_batch(queue, messages, n, rc);
    if (rc < 0 && !should_push_individually(rc))
        return rc;
    jobq__error_clear();
    return (int)stored;
}

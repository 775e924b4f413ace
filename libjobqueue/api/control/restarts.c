/* SPDX-License-Identifier: MIT
 *
 * A restart request is the store-wide key "QUEUE,NAME", in which an empty part matches any worker.
 * Its value is the control version at that time.
 */
#include "api/control/restarts.h"

#include "core/control/workers.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/error.h"
#include "util/str.h"

typedef struct {
    jobq_slice queue, name;
    int64_t version;
} restart_request;

static jobq_slice make_key(jobq__txn *txn, jobq_slice queue, jobq_slice name)
{
    jobq__buf *text = jobq__txn_encoder(txn);

    jobq__buf_add(text, queue.p, queue.n);
    jobq__buf_adds(text, ","); /* a queue's name contains no comma */
    jobq__buf_add(text, name.p, name.n);
    return jobq__txn_key(txn, JOBQ__KEY_RESTART, jobq__txn_encoded(txn));
}

/* Returns the version of the request under `key`, or 0 if there is none. */
static int64_t read_version(jobq__txn *txn, jobq_slice key)
{
    /* An unreadable request counts as none, and the next one replaces it. */
    jobq__decoder in = jobq__record_open(jobq__txn_get(txn, key));

    return jobq__decode_int(&in);
}

static void write_request(jobq__txn *txn, void *user_data)
{
    const restart_request *request = user_data;
    const jobq_slice key = make_key(txn, request->queue, request->name);

    if (read_version(txn, key) >= request->version)
        return;
    jobq__encode_int(jobq__txn_encoder(txn), request->version);
    jobq__txn_put(txn, key, jobq__txn_sealed(txn));
}

/* Increments the control version, and returns it or an error code. Stores have no operation for
 * only that, so this resumes the internal queue, which is never paused. */
static int64_t increment_version(jobq__store *store)
{
    jobq_batch batch = {0};
    jobq_control resume = {
        .action = JOBQ_CONTROL_RESUME, .queue = JOBQ__INDEX_QUEUE, .out = &batch};
    const int rc = jobq__store_control(store, &resume);

    jobq__batch_free(&batch);
    return rc < 0 ? rc : resume.control_version;
}

/* Increments the control version twice. The first time gives the request its version, so that
 * workers that start from then on ignore it. The second time, once the request is stored, makes the
 * running workers look for it. */
int jobq__restart_request(jobq__store *store, jobq_slice queue, jobq_slice name)
{
    restart_request request = {queue, name, increment_version(store)};
    int64_t rc = request.version;

    if (rc >= 0)
        rc = jobq__txn_run(store, JOBQ__INDEX_QUEUE, write_request, &request);
    if (rc >= 0)
        rc = increment_version(store);
    return rc < 0 ? (int)rc : 0;
}

static bool is_selected(const jobq_worker_info *worker, jobq_slice queue, jobq_slice name)
{
    bool serves_queue = queue.n == 0;

    if (jobq__is_manual_consumer(worker)) /* it does not read these requests */
        return false;
    for (const char *const *served = worker->queues; *served && !serves_queue; served++)
        serves_queue = jobq__slice_equal(queue, jobq__slice_text(*served));
    return serves_queue && (name.n == 0 || jobq__slice_equal(name, jobq__slice_text(worker->name)));
}

int jobq__restart_check_match(const jobq_workers *workers, jobq_slice queue, jobq_slice name)
{
    char has_name[300] = "", serves_queue[200] = "";

    for (size_t i = 0; i < jobq_workers_count(workers); i++)
        if (is_selected(jobq_workers_get(workers, i), queue, name))
            return 0;
    if (name.n)
        jobq__format(has_name, sizeof(has_name), "has the name \"%.*s\"%s", (int)name.n,
                     (const char *)name.p, queue.n ? " and " : "");
    if (queue.n)
        jobq__format(serves_queue, sizeof(serves_queue), "serves the queue \"%.*s\"", (int)queue.n,
                     (const char *)queue.p);
    return jobq__error_set(JOBQ_ENOTFOUND,
                           "restart: no live worker %s%s; \"jobqueue workers\" lists them",
                           has_name, serves_queue);
}

static int64_t read_highest_version(jobq__txn *txn, const jobq_slice *keys, size_t count)
{
    int64_t highest = 0;

    for (size_t i = 0; i < count; i++)
        jobq__txn_prefetch(txn, keys[i]); /* so that they are read together */
    for (size_t i = 0; i < count; i++) {
        const int64_t version = read_version(txn, keys[i]);

        if (version > highest)
            highest = version;
    }
    return highest;
}

int64_t jobq__restart_latest(jobq__store *store, const jobq_slice *queues, size_t count,
                             jobq_slice name)
{
    const jobq_slice any = jobq__slice_text("");
    /* The keys that match the worker are "QUEUE,NAME" and "QUEUE," for each queue, and ",NAME". */
    const size_t key_count = 2 * count + 1;
    int64_t latest = 0;
    jobq_slice *keys;
    jobq__txn txn;
    int rc;

    jobq__txn_init(&txn, store, JOBQ__INDEX_QUEUE);
    keys = jobq__txn_alloc(&txn, key_count * sizeof(*keys));
    if (keys) {
        size_t n = 0;

        for (size_t i = 0; i < count; i++) {
            keys[n++] = make_key(&txn, queues[i], name);
            keys[n++] = make_key(&txn, queues[i], any);
        }
        keys[n] = make_key(&txn, any, name);
        latest = read_highest_version(&txn, keys, key_count);
    }
    rc = txn.error;
    jobq__txn_free(&txn);
    return rc ? rc : latest;
}

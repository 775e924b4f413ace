/* SPDX-License-Identifier: MIT
 *
 * Reads the result of a member. The caller names it by its key: a label such as "resize" in a
 * graph, or else a position such as "3".
 */
#include <string.h>

#include "api/flows/flows.h"
#include "core/record/result.h"
#include "util/error.h"
#include "util/str.h"

enum { MAX_KEY_BYTES = 255 };

/* Whether `key` names a member of a batch. Such a key is a position without leading zeros: "3" for
 * an original member, or "#3" for one that was added later. */
static bool is_batch_member(const jobq__flow_summary *summary, const char *key)
{
    const bool is_added = key[0] == '#';
    const char *digits = key + is_added;
    int64_t position;

    if (summary->kind != JOBQ_FLOW_BATCH || !jobq__str_int(digits, strlen(digits), &position))
        return false;
    if (digits[0] == '-' || (digits[0] == '0' && digits[1]))
        return false;
    return position < (is_added ? summary->added : summary->created);
}

static int fail_result(int code, jobq_slice id, const char *key, const char *problem,
                       const char *detail)
{
    return jobq__error_set_subject(code, key, strlen(key),
                                   "member \"%.300s\" of flow \"%.*s\" %s%s", key, (int)id.n,
                                   (const char *)id.p, problem, detail);
}

/* Converts a member's stored result into *result_out, which is allocated in `memory`. `value` may
 * instead be a marker that says why there is no result, which gives an error. No value means a null
 * result. */
static int decode_result(jobq_slice id, const char *key, jobq_slice value, jobq_batch *memory,
                         jobq_flow_result *result_out)
{
    jobq__stored_result stored = {0};

    if (jobq__slice_equal(value, jobq__slice_text(JOBQ__RESULT_OF_FAILED)))
        return fail_result(JOBQ_ENOTFOUND, id, key, "has failed, so it has no result", "");
    if (jobq__slice_equal(value, jobq__slice_text(JOBQ__RESULT_OF_SKIPPED)))
        return fail_result(JOBQ_ENOTFOUND, id, key, "was skipped, so it has no result", "");
    if (jobq__slice_equal(value, jobq__slice_text(JOBQ__RESULT_UNREADABLE)))
        return fail_result(JOBQ_EPAYLOAD, id, key,
                           "has a result that is damaged or was written by a later version", "");
    if (value.p && !jobq__stored_result_read(value, &memory->arena, &stored))
        return fail_result(JOBQ_EPAYLOAD, id, key, "is done, but its result was not recorded", "");
    if (stored.error.p)
        return fail_result(JOBQ_EPAYLOAD, id, key,
                           "is done, but its result could not be stored: ", stored.error.p);
    if (stored.body.p)
        *result_out = (jobq_flow_result){stored.body.p, stored.body.n, stored.format};
    else
        *result_out = (jobq_flow_result){JOBQ__MSGPACK_NIL, 1, JOBQ_FORMAT_MSGPACK};
    return 0;
}

static jobq_slice result_location(jobq__txn *txn, jobq_slice id, const char *key)
{
    return jobq__member_result_key(txn, id, jobq__slice_text(key), /* index, unused */ 0);
}

static int read_member_result(jobq__txn *txn, jobq_slice id, const jobq__flow_summary *summary,
                              const char *key, jobq_batch *memory, jobq_flow_result *result_out)
{
    const jobq_slice value = jobq__member_result_get(txn, result_location(txn, id, key));

    if (txn->error)
        return txn->error;
    /* A batch does not store null results, so a missing value is no error for its members. */
    if (!value.p && !is_batch_member(summary, key))
        return fail_result(JOBQ_ENOTFOUND, id, key, "does not exist or is not done", "");
    return decode_result(id, key, value, memory, result_out);
}

/* Reads a chain's result when no member was named. The member at index 3 gets the result of member
 * 2. Any other `reader` (a callback, a job added to the running chain, or a caller outside it) gets
 * the last member's result. */
static int read_previous_result(jobq__txn *txn, jobq_slice id, int64_t reader, jobq_batch *memory,
                                jobq_flow_result *result_out)
{
    const bool is_original_member = reader >= 0 && reader < JOBQ__FIRST_ADDED_INDEX;
    jobq__flow_summary summary;
    int64_t position;
    char key[24];
    int rc;

    /* Read the result in the same round trip as the summary. The members of a chain have no labels,
     * so the key is made from the index. */
    if (is_original_member)
        jobq__txn_prefetch(txn, jobq__member_result_key(txn, id, jobq__slice(NULL, 0), reader - 1));
    rc = jobq__flow_load(txn, id, &summary);
    if (rc < 0)
        return rc;

    position = (is_original_member ? reader : summary.created) - 1;
    if (summary.kind != JOBQ_FLOW_CHAIN || position < 0)
        return jobq__error_invalid("key", "the key of a member is required, except for the "
                                          "previous member of a chain");
    jobq__format(key, sizeof(key), "%lld", (long long)position);
    return read_member_result(txn, id, &summary, key, memory, result_out);
}

int jobq__flow_read_result(jobq__txn *txn, jobq_slice id, const char *key, int64_t reader,
                           jobq_batch *out, jobq_flow_result *result_out)
{
    jobq__flow_summary summary;
    int rc;

    if (!key)
        return read_previous_result(txn, id, reader, out, result_out);
    if (strlen(key) > MAX_KEY_BYTES)
        return fail_result(JOBQ_ENOTFOUND, id, key, "does not exist", "");

    /* Read the result in the same round trip as the summary. */
    jobq__txn_prefetch(txn, result_location(txn, id, key));
    rc = jobq__flow_load(txn, id, &summary);
    return rc < 0 ? rc : read_member_result(txn, id, &summary, key, out, result_out);
}

int jobq_queue_flow_result(jobq_queue *queue, const char *id, size_t n, const char *key,
                           jobq_flow_result *result_out)
{
    jobq_flow_status status = {0};
    jobq__txn txn;
    int rc;

    jobq__error_clear();
    if (!queue || !result_out)
        return jobq__error_set(JOBQ_EINVAL, "queue and result_out must not be NULL");
    rc = jobq__flow_find(queue, jobq__slice(id, n), &status);
    if (rc < 0)
        return rc;
    jobq__batch_reset(&queue->batch);
    jobq__txn_init(&txn, queue->store, jobq__slice_text(status.queue));
    rc = jobq__flow_read_result(&txn, jobq__slice(id, n), key, /* reader */ -1, &queue->batch,
                                result_out);
    jobq__txn_free(&txn);
    return jobq__count_if_failed(queue, rc);
}

/* SPDX-License-Identifier: MIT
 *
 * Lists the store's queues, and suggests the nearest one for an unknown name.
 */
#include "api/inspect/queue_names.h"

#include <string.h>

#include <jobqueue/inspect.h>

#include "core/queue.h"
#include "orchestration/coordinator/catch_up.h"
#include "orchestration/coordinator/txn/index.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/str.h"

/* Copies the listed queue names into a new array. It leaves out invalid ones, which no other
 * function accepts; "jobqueue doctor" reports those. */
static int copy_names(const jobq_batch *batch, char ***names_out, size_t *count_out)
{
    char **names = jobq__zalloc((batch->count + 1) * sizeof(*names));
    size_t n = 0;

    if (!names)
        return jobq__error_nomem();
    for (const jobq_record *listed = batch->first; listed; listed = listed->next) {
        if (jobq__check_queue(listed->queue.p, listed->queue.n) < 0) {
            jobq__error_clear();
            continue;
        }
        names[n] = jobq__memdup(listed->queue.p, listed->queue.n);
        if (!names[n]) {
            jobq_names_free(names, n);
            return jobq__error_nomem();
        }
        n++;
    }

    *names_out = names;
    *count_out = n;
    return 0;
}

int jobq_queue_names(jobq_queue *queue, char ***names_out, size_t *count_out)
{
    jobq_batch batch = {0};
    int rc;

    jobq__error_clear();
    rc = jobq__deferred_apply(queue->store, jobq__slice(NULL, 0)); /* for all queues */
    rc = jobq__count_if_failed(queue, rc < 0 ? rc : jobq__store_queues(queue->store, &batch));
    if (rc == 0)
        rc = copy_names(&batch, names_out, count_out);
    jobq__batch_free(&batch);
    return rc;
}

int jobq_queue_names_using(jobq_queue *queue, jobq_queue_use use, char ***names_out,
                           size_t *count_out)
{
    const jobq__key_kind kind = use == JOBQ_USES_FLOWS ? JOBQ__KEY_FLOW : JOBQ__KEY_SCHEDULE;
    jobq_batch batch = {0};
    int rc;

    jobq__error_clear();
    if ((unsigned)use > JOBQ_USES_FLOWS)
        return jobq__error_invalid("use", "use must be a JOBQ_USES_* value, got %d", (int)use);
    rc = jobq__count_if_failed(queue, jobq__index_queues(queue->store, kind, &batch));
    if (rc == 0)
        rc = copy_names(&batch, names_out, count_out);
    jobq__batch_free(&batch);
    return rc;
}

void jobq_names_free(char **names, size_t count)
{
    for (size_t i = 0; names && i < count; i++)
        jobq__free(names[i]);
    jobq__free(names);
}

static const char *name_at(void *user_data, size_t i)
{
    const jobq__names *list = user_data;

    return i < list->count ? list->names[i] : NULL;
}

void jobq__queue_warn_unknown(jobq_queue *queue, const char *const *names, size_t count,
                              void (*warn)(void *user_data, const char *message), void *user_data)
{
    jobq__names known = {0};

    if (count == 0 || jobq_queue_names(queue, &known.names, &known.count) < 0)
        return;
    for (size_t i = 0; i < count; i++) {
        bool found = strcmp(names[i], jobq_queue_default(queue)) == 0;
        const char *similar;
        char message[512];

        for (size_t k = 0; k < known.count && !found; k++)
            found = strcmp(names[i], known.names[k]) == 0;
        if (found || jobq__check_queue(names[i], strlen(names[i])) < 0)
            continue;
        similar = jobq__str_nearest(names[i], name_at, &known);
        if (similar)
            jobq__format(message, sizeof(message),
                         "queue \"%s\" was not found in the store; did you mean \"%s\"?", names[i],
                         similar);
        else
            jobq__format(message, sizeof(message),
                         "queue \"%s\" was not found in the store; it is unused or misspelled",
                         names[i]);
        warn(user_data, message);
    }
    jobq_names_free(known.names, known.count);
}

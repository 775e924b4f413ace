/* SPDX-License-Identifier: MIT
 *
 * Deletes done jobs by id, for the ids that "jobqueue forget" has found in no other state.
 *
 * A done job may still be stored, and may have a summary, a short record in its queue's history.
 * Both are deleted, and the job counts as found if either existed.
 */
#include "api/admin/delete_done.h"

#include <stdlib.h>

#include "api/admin/filter.h"
#include "core/history.h"
#include "core/queue.h"
#include "driver/queue_tag.h"
#include "util/error.h"

typedef struct {
    jobq_update_params update; /* the ids to delete, and a result for each (0 = found) */
    const jobq_slice **sorted; /* pointers into update.ids, for a binary search */
    jobq_batch memory;
} done_deletion;

static int compare_id_pointers(const void *a, const void *b)
{
    return jobq__slice_compare(**(const jobq_slice *const *)a, **(const jobq_slice *const *)b);
}

static size_t count_not_found(const jobq_update_params *update)
{
    size_t count = 0;

    for (size_t i = 0; i < update->count; i++)
        count += update->results[i] == JOBQ_ENOTFOUND;
    return count;
}

/* Fills `deletion` with the request's ids that have not been found. */
static int collect_not_found(const jobq_update_params *request, done_deletion *deletion)
{
    jobq_slice *ids = jobq_batch_alloc(&deletion->memory, request->count * sizeof(*ids));
    int *results = jobq_batch_alloc(&deletion->memory, request->count * sizeof(*results));
    size_t count = 0;

    deletion->sorted = jobq_batch_alloc(&deletion->memory, request->count * sizeof(jobq_slice *));
    if (!ids || !results || !deletion->sorted)
        return jobq__error_nomem();
    for (size_t i = 0; i < request->count; i++)
        if (request->results[i] == JOBQ_ENOTFOUND) {
            ids[count] = request->ids[i];
            deletion->sorted[count] = &ids[count];
            count++;
        }
    qsort(deletion->sorted, count, sizeof(jobq_slice *), compare_id_pointers);
    deletion->update = (jobq_update_params){.action = JOBQ_UPDATE_DELETE,
                                            .states = JOBQ__ONLY_DONE,
                                            .ids = ids,
                                            .count = count,
                                            .results = results,
                                            .dry_run = request->dry_run};
    return 0;
}

/* Called for each summary in a history. If it has one of the ids, sets that id's result to success.
 * Returns whether to delete the summary. */
static int select_summary(void *context, const jobq__ended_attempt *summary)
{
    const done_deletion *deletion = context;
    const jobq_slice *id = &summary->id;
    const jobq_slice **found = bsearch(&id, deletion->sorted, deletion->update.count,
                                       sizeof(jobq_slice *), compare_id_pointers);
    size_t id_index;

    if (!found)
        return 0;
    id_index = (size_t)(*found - deletion->update.ids);
    deletion->update.results[id_index] = 0;
    return !deletion->update.dry_run;
}

/* Finding a summary means reading a queue's whole history, so the search is narrowed to the queues
 * that the jobs were probably in. */
typedef struct {
    const jobq_batch *queues; /* all queues of the store */
    bool *is_likely;          /* for each of `queues` */
    bool needs_all_queues;    /* some job has no likely queue */
} summary_search;

/* Adds a job's likely queues to the search. If the done job is still stored, its queue is known.
 * Otherwise a generated id contains a tag, a hash of the queue that the job was pushed to. */
static int add_likely_queues(jobq__store *store, jobq_slice id, summary_search *search)
{
    jobq_batch found = {0};
    bool has_match = false;
    size_t i = 0;
    int rc;

    if (jobq__check_id(id.p, id.n) < 0)
        return 0; /* no queue can have an invalid id */
    rc = jobq__store_find(store, jobq__slice(NULL, 0), id, &found);
    for (const jobq_record *listed = search->queues->first; listed; listed = listed->next, i++) {
        const bool matches = found.first ? jobq__slice_equal(found.first->queue, listed->queue)
                                         : jobq__id_has_queue_tag(id, listed->queue);

        search->is_likely[i] |= matches;
        has_match |= matches;
    }
    if (!has_match)
        search->needs_all_queues = true;
    jobq__batch_free(&found);
    return rc < 0 && rc != JOBQ_ENOTFOUND ? rc : 0;
}

static int delete_summaries(jobq__store *store, done_deletion *deletion,
                            const summary_search *search)
{
    const jobq_slice all_queues = {0};
    size_t i = 0;
    int rc = 0;

    if (search->needs_all_queues)
        return jobq__summaries_delete(store, all_queues, select_summary, deletion);

    for (const jobq_record *listed = search->queues->first; listed && rc == 0;
         listed = listed->next, i++)
        if (search->is_likely[i])
            rc = jobq__summaries_delete(store, listed->queue, select_summary, deletion);
    /* A job that is still missing may have been moved to another queue after its push. */
    if (rc == 0 && count_not_found(&deletion->update) > 0)
        rc = jobq__summaries_delete(store, all_queues, select_summary, deletion);
    return rc;
}

static int delete_jobs_and_summaries(jobq__store *store, done_deletion *deletion,
                                     const jobq_batch *queues)
{
    summary_search search = {.queues = queues};
    int rc = 0;

    search.is_likely = jobq_batch_alloc(&deletion->memory, queues->count * sizeof(bool));
    if (!search.is_likely)
        return jobq__error_nomem();

    /* This comes first, because it reads the jobs that are about to be deleted. */
    for (size_t i = 0; i < deletion->update.count && rc == 0 && !search.needs_all_queues; i++)
        rc = add_likely_queues(store, deletion->update.ids[i], &search);

    rc = rc ? rc : jobq__store_update_jobs(store, &deletion->update);
    return rc ? rc : delete_summaries(store, deletion, &search);
}

int jobq__delete_done(jobq__store *store, const jobq_update_params *request)
{
    done_deletion deletion = {0};
    jobq_batch queues = {0};
    int rc;

    if (count_not_found(request) == 0)
        return 0;
    rc = collect_not_found(request, &deletion);
    rc = rc < 0 ? rc : jobq__store_queues(store, &queues);
    rc = rc < 0 ? rc : delete_jobs_and_summaries(store, &deletion, &queues);

    /* The deletion has one result for each id that was missing, in the same order. */
    for (size_t i = 0, next = 0; i < request->count && rc == 0; i++)
        if (request->results[i] == JOBQ_ENOTFOUND)
            request->results[i] = deletion.update.results[next++];
    jobq__batch_free(&queues);
    jobq__batch_free(&deletion.memory);
    return rc;
}

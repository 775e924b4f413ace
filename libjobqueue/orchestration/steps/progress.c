/* SPDX-License-Identifier: MIT
 *
 * A dead worker reports no end of its run, so the one that fetches the job next applies two rules:
 *
 * 1. Runs before the progress marker do not count:
 *
 *        run                         failures  crashes  marker
 *        1 and 2 fail                2         0
 *        3 finishes a step, crashes  2         1        3
 *        4 is fetched                0         1        3       only 4 - 3 = 1 run still counts
 *
 * 2. A crash inside a step's function uses a try of that step instead of one of the job.
 */
#include "orchestration/steps/progress.h"

#include <jobqueue/sys/array.h>

#include "core/record/job_error.h"
#include "orchestration/steps/record.h"
#include "util/error.h"

/* Returns how many runs count towards the job's limits on tries, crashes and releases. */
static int64_t counted_runs(const jobq_counters *counters)
{
    return counters->failures + counters->crashes + counters->releases;
}

jobq_kv jobq__steps_progress_marker(const jobq_job *job,
                                    unsigned char buffer[JOBQ__PROGRESS_MARKER_SIZE])
{
    if (counted_runs(&job->counters) <= 0)
        return (jobq_kv){0};
    for (int i = 0; i < JOBQ__PROGRESS_MARKER_SIZE; i++) /* big-endian */
        buffer[i] = (unsigned char)((uint64_t)job->fence >> (56 - 8 * i));
    return (jobq_kv){jobq__slice_text(JOBQ__PROGRESS_KEY),
                     jobq__slice(buffer, JOBQ__PROGRESS_MARKER_SIZE)};
}

/* What a job's attachments show about its earlier runs. */
typedef struct {
    int64_t runs_since_progress; /* INT64_MAX if no progress is recorded */
    bool ended_in_function;      /* the function of a step or undo has started, but not ended */
    jobq__step_tries function;   /* the most tries that such a function has counted */
} earlier_runs;

static void add_if_started_function(earlier_runs *earlier, jobq_kv item)
{
    const char key_type = *(const char *)item.key.p;
    jobq__step_record record;

    if ((key_type == JOBQ__KEY_STEP || key_type == JOBQ__KEY_UNDO) &&
        jobq__step_record_decode(item.value, &record) && record.is_started) {
        earlier->ended_in_function = true;
        earlier->function.used = jobq__max(earlier->function.used, record.failures);
        earlier->function.crashes = jobq__max(earlier->function.crashes, record.crashes);
    }
}

/* Treats a store error like a job without attachments. */
static earlier_runs read_earlier_runs(jobq__store *store, const jobq_record *job)
{
    earlier_runs earlier = {.runs_since_progress = INT64_MAX};
    jobq_batch batch = {0};
    jobq_attachments call = {.queue = job->queue, .id = job->id, .read = true, .out = &batch};

    if (jobq__store_attachments(store, &call) < 0) {
        call.item_count = 0;
        jobq__error_clear();
    }
    for (size_t i = 0; i < call.item_count; i++) {
        jobq__decoder in = jobq__decoder_of(call.items[i].value);

        if (jobq__slice_equal(call.items[i].key, jobq__slice_text(JOBQ__PROGRESS_KEY)))
            earlier.runs_since_progress = job->fence - jobq__decode_int_in(&in, 0, job->fence);
        else
            add_if_started_function(&earlier, call.items[i]);
    }
    jobq__batch_free(&batch);
    return earlier;
}

/* Lowers the counters so that counted_runs() is at most `max_runs`. Crashes are lowered last. */
static void cap_counted_runs(jobq_counters *counters, int64_t max_runs)
{
    int64_t *const counts[] = {&counters->crashes, &counters->failures, &counters->releases};
    int64_t remaining = max_runs;

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(counts); i++) {
        *counts[i] = jobq__min(*counts[i], remaining);
        remaining -= *counts[i];
    }
}

void jobq__steps_correct_counters(jobq__store *store, const jobq_record *job,
                                  jobq_counters *counters)
{
    const bool worker_just_died = job->was_rescued; /* the latest run's lease has expired */
    earlier_runs earlier;

    if (counters->crashes == 0)
        return;
    if (counted_runs(counters) == 1 && !worker_just_died)
        return; /* a single crash, with no earlier counts to reset */

    earlier = read_earlier_runs(store, job);
    cap_counted_runs(counters, earlier.runs_since_progress); /* rule 1 */

    /* Rule 2 concerns only the latest run, so that a crash is not subtracted twice. */
    if (earlier.ended_in_function && worker_just_died && counters->crashes > 0) {
        counters->crashes--;
        jobq__retry_count_interrupted_step(counters); /* makes the next run count that try */
    }
}

/* A worker that died may have left no entry in the history. */
static bool has_just_crashed(jobq__store *store, const jobq_record *job)
{
    jobq_batch found = {0};
    jobq__history_entry last;
    bool has_crashed = false;

    if (jobq__store_find_brief(store, job->queue, job->id, &found) < 0)
        jobq__error_clear();
    else if (found.first)
        has_crashed = !jobq__history_read_last_attempt(
                          found.first->history, found.first->history_count, &found.arena, &last) ||
                      jobq__history_entry_is_crash(&last);
    jobq__batch_free(&found);
    return has_crashed;
}

jobq__step_tries jobq__steps_read_crashed_step(jobq__store *store, const jobq_record *job)
{
    jobq__step_tries tries = {0};

    if (has_just_crashed(store, job)) {
        tries = read_earlier_runs(store, job).function;
        tries.used++; /* only the next run stores the latest crash */
        tries.crashes++;
    }
    return tries;
}

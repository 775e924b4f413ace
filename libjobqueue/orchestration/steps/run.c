/* SPDX-License-Identifier: MIT */
#include "orchestration/steps/run.h"

#include <string.h>

#include "util/clock.h"
#include "util/error.h"

static bool has_any_undo(const jobq_kv *items, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (*(const char *)items[i].key.p == JOBQ__KEY_UNDO) /* a key starts with its type */
            return true;
    return false;
}

/* Caches the attachments that this run has not seen yet. Sets job->steps if it succeeds. */
static int read_attachments(jobq_job *job, struct jobq__steps *steps)
{
    jobq_attachments call = {.read = true};
    const int rc = jobq__steps_call_store(job, &steps->clock, &call);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < call.item_count; i++)
        if (!jobq__step_cache_has(&steps->cache, call.items[i].key) &&
            !jobq__step_cache_put(&steps->cache, call.items[i]))
            return jobq__error_nomem();
    if (!steps->may_have_unreached_undo) /* see jobq__steps_find_unreached */
        steps->may_have_unreached_undo = has_any_undo(call.items, call.item_count);
    steps->signal_count = jobq__signal_count(call.items, call.item_count);
    job->steps = steps;
    return 0;
}

int jobq__steps_load(jobq_job *job)
{
    struct jobq__steps *steps = jobq__arena_alloc(&job->arena, sizeof(*steps));

    if (!steps)
        return jobq__error_nomem();
    steps->cache.arena = &job->arena;
    steps->initial_counters = job->counters;
    steps->job_timeout_ms = job->policy.timeout_ms;
    return read_attachments(job, steps);
}

int jobq__steps_read_signals(jobq_job *job)
{
    return read_attachments(job, job->steps);
}

jobq_slice jobq__steps_get(const jobq_job *job, jobq_slice key)
{
    return jobq__step_cache_get(&job->steps->cache, key);
}

jobq_slice jobq__steps_get_related(const jobq_job *job, char key_type, const jobq__begun_step *step)
{
    jobq__step_key key;

    return jobq__steps_get(job, jobq__step_key_make(&key, key_type, step->name, step->occurrence));
}

int jobq__steps_unreadable(const jobq_job *job, const char *what, const char *name)
{
    return jobq__error_set_subject(JOBQ_EPAYLOAD, name, strlen(name),
                                   "the record of %s \"%s\" of job %s " JOBQ__IS_UNREADABLE
                                   "; `jobqueue retry --fresh` runs the job from the beginning",
                                   what, name, job->id);
}

/* Rounds down, so that the estimate is never ahead. */
int64_t jobq__steps_now(const jobq_job *job)
{
    return job->steps->clock.now_ms +
           (jobq__clock_mono_us() - job->steps->clock.now_mono_us) / 1000;
}

int64_t jobq__steps_clock_lag(const jobq_job *job)
{
    return job->steps->clock.last_call_ms;
}

jobq__begun_step *jobq__steps_add(jobq_job *job, const char *name)
{
    struct jobq__steps *steps = job->steps;
    jobq__name_counters *counters = jobq__step_cache_counters(&steps->cache, name);
    jobq__begun_step *step = jobq__arena_alloc(&job->arena, sizeof(*step));
    jobq__begun_step **begun =
        jobq__arena_grow(&job->arena, steps->begun, steps->begun_count, sizeof(jobq__begun_step *));
    jobq__step_key key;

    if (!counters || !step || !begun)
        return NULL;
    steps->begun = begun;

    jobq__step_key_make(&key, JOBQ__KEY_STEP, name, counters->occurrences);
    step->key = jobq__arena_slice(&job->arena, key.bytes, key.n);
    if (!step->key.p)
        return NULL;
    step->name = counters->name;
    step->occurrence = counters->occurrences++;
    step->handle = steps->begun_count++;
    steps->begun[step->handle] = step;
    return step;
}

jobq__begun_step *jobq__steps_find(const jobq_job *job, size_t handle)
{
    return job && job->steps && handle < job->steps->begun_count ? job->steps->begun[handle] : NULL;
}

void jobq__steps_track_failure(struct jobq__steps *steps, jobq__begun_step *step)
{
    if (jobq__step_has_failed(&step->record) && step->record.failed_in_fence != 0) {
        step->next_failed = steps->failed;
        steps->failed = step;
    }
}

int jobq__steps_undos(jobq_job *job, jobq__undos *out)
{
    size_t count;
    const jobq_kv *items = jobq__step_cache_list(&job->steps->cache, &count);

    *out = jobq__undos_of(items, count);
    return items ? 0 : jobq__error_nomem();
}

static bool has_begun_step_of(const jobq_job *job, const jobq__stored_step *undo)
{
    return undo->occurrence < jobq__step_cache_occurrences(&job->steps->cache, undo->name);
}

int jobq__steps_find_unreached(jobq_job *job, const char **name_out)
{
    jobq__undos undos = {0};
    jobq__stored_step undo;
    const int rc = job->steps->may_have_unreached_undo ? jobq__steps_undos(job, &undos) : 0;

    *name_out = NULL;
    for (size_t i = 0; i < undos.item_count && !*name_out; i++) {
        if (!jobq__stored_step_read(undos.items[i], JOBQ__KEY_UNDO, &undo) ||
            !jobq__undo_is_pending(&undos, &undo.record))
            continue;
        if (!has_begun_step_of(job, &undo))
            *name_out = undo.name;
    }
    /* Once a search has found nothing, later calls can skip it. */
    job->steps->may_have_unreached_undo = rc < 0 || *name_out != NULL;
    return rc;
}

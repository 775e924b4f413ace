/* SPDX-License-Identifier: MIT
 *
 * A suspended job is a delayed job that awaits a key (orchestration/steps/record.h). Its record has
 * that key, which often says all that a list shows:
 *
 *     awaited key      the job waits for                            its steps are read
 *     SIGNAL           the signal that the key names                no
 *     REPORT           the child jobs of the flow that it names     no
 *     ARRIVAL          one of several signals                       for their names
 *     never written    a sleep, stopping child jobs or a backoff    to tell which
 */
#include "api/inspect/waiting.h"

#include <jobqueue/sys/step_summary.h>
#include <string.h>

#include "api/steps/inspect.h"
#include "core/record/info.h"
#include "orchestration/steps/record.h"
#include "util/error.h"

/* A job that has become due can still have its key, but waits only for a worker. */
static bool is_suspended(const jobq_record *job)
{
    return job->state == JOBQ_DELAYED && job->awaited.p;
}

/* Returns the type of the key that the job awaits, or 0 for the key that is never written. */
static char parse_awaited_key(const jobq_record *job, const char **name_out)
{
    int64_t unused_number;

    return jobq__step_key_parse(job->awaited, name_out, &unused_number);
}

/* A wait without a timeout is stored as a delay of ten years, whose end would be misleading. */
static int64_t due_time(const jobq_record *job)
{
    const int64_t no_timeout_ms = INT64_C(3650) * 24 * 60 * 60 * 1000;

    return job->available_at_ms - job->enqueued_at_ms >= no_timeout_ms ? 0 : job->available_at_ms;
}

typedef struct {
    jobq_info *job;
    bool awaits_signal;
    bool is_out_of_memory;
} step_search;

static const char *copy_string(step_search *search, const char *string)
{
    const char *copy =
        string ? jobq__arena_copy(&search->job->arena, string, strlen(string)) : NULL;

    search->is_out_of_memory |= string && !copy;
    return copy;
}

/* The last step that fits the key wins. Another may have been removed from the handler's code,
 * which leaves its record unfinished. */
static void take_step(const jobq_step_info *step, void *user_data)
{
    step_search *search = user_data;
    const bool is_wait = step->kind == JOBQ_STEP_KIND_WAIT;

    if (is_wait != search->awaits_signal)
        return;
    search->job->waiting_for =
        (jobq_waiting_for){.kind = is_wait ? "signal" : jobq_step_kind_name(step->kind),
                           .name = copy_string(search, is_wait ? step->signals : step->name),
                           .flow_id = copy_string(search, step->flow_id),
                           .due_at_ms = due_time(search->job->record)};
}

static int explain_by_steps(jobq_queue *queue, jobq_info *job, bool awaits_signal)
{
    step_search search = {.job = job, .awaits_signal = awaits_signal};
    const int rc = jobq__visit_waiting_steps(queue, job->record, take_step, &search);

    return search.is_out_of_memory ? jobq__error_nomem() : rc;
}

int jobq_queue_explain_wait(jobq_queue *queue, jobq_info *job)
{
    const jobq_record *record = job->record;
    const char *name;
    char key_type;

    if (!is_suspended(record) || job->waiting_for.kind)
        return 0;

    key_type = parse_awaited_key(record, &name);
    if (key_type == JOBQ__KEY_SIGNAL)
        job->waiting_for =
            (jobq_waiting_for){.kind = "signal", .name = name, .due_at_ms = due_time(record)};
    else if (key_type == JOBQ__KEY_REPORT)
        job->waiting_for =
            (jobq_waiting_for){.kind = "call", .flow_id = name, .due_at_ms = due_time(record)};
    else
        return explain_by_steps(queue, job, /* awaits_signal */ key_type == JOBQ__KEY_ARRIVAL);
    return 0;
}

int jobq__waits_for_signal(jobq_queue *queue, jobq_info *job, const char *name)
{
    const bool is_any = strcmp(name, "*") == 0;
    const char *key_name;
    char key_type;
    int rc;

    if (!is_suspended(job->record))
        return 0;

    key_type = parse_awaited_key(job->record, &key_name);
    if (key_type == JOBQ__KEY_SIGNAL)
        return is_any || strcmp(key_name, name) == 0;
    if (key_type != JOBQ__KEY_ARRIVAL)
        return 0;

    rc = jobq_queue_explain_wait(queue, job);
    if (rc < 0 || !job->waiting_for.kind) /* the wait may have ended since the job was listed */
        return rc;
    return is_any || (job->waiting_for.name && jobq__signal_is_listed(job->waiting_for.name, name));
}

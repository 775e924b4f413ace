/* SPDX-License-Identifier: MIT
 *
 * Implements the operator's commands to pause and resume jobs, and to restart workers
 * (jobqueue/control.h). Each is one atomic store operation, except for a restart of selected
 * workers, which can safely be repeated after an interruption.
 *
 * There are three independent kinds of pause: the global one, that of a queue, and that of the jobs
 * which a jobq_selector selects.
 */
#include <jobqueue/control.h>
#include <jobqueue/filter.h>
#include <jobqueue/sys/binding.h>

#include "api/control/restarts.h"
#include "api/copy/copy.h"
#include "api/limits/set.h"
#include "core/control/pauses.h"
#include "core/queue.h"
#include "util/error.h"
#include "util/shell.h"
#include "util/str.h"

/* The answer in `control` belongs to the handle, and is overwritten by its next call. */
static int send_control(jobq_queue *queue, jobq_control *control)
{
    int rc;

    jobq__error_clear();
    control->out = &queue->batch;
    jobq__batch_reset(control->out);
    rc = control->queue.p ? jobq__check_queue(control->queue.p, control->queue.n) : 0;
    return rc < 0 ? rc : jobq__count_if_failed(queue, jobq__store_control(queue->store, control));
}

static bool selects_all(jobq_selector jobs)
{
    return !jobs.group && !jobs.name && !jobs.tag && !jobs.arg;
}

int jobq_queue_pause_as(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                        int64_t ttl_ms, jobq_attribution attribution)
{
    if (jobq__pause_check(ttl_ms, attribution) < 0 || (name && jobq__check_queue(name, n) < 0))
        return JOBQ_EINVAL;
    if (selects_all(jobs))
        return jobq__pause_store(queue, jobq__slice(name, name ? n : 0), ttl_ms, attribution);
    /* A pause of only some jobs is added to the queue's limits instead. */
    return jobq__pause_add(queue, name, n, jobs, ttl_ms, attribution);
}

int jobq_queue_pause_jobs(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs,
                          int64_t ttl_ms)
{
    return jobq_queue_pause_as(queue, name, n, jobs, ttl_ms, (jobq_attribution){0});
}

int jobq_queue_pause(jobq_queue *queue, const char *name, size_t n, int64_t ttl_ms)
{
    return jobq_queue_pause_jobs(queue, name, n, (jobq_selector){0}, ttl_ms);
}

static bool is_global(const jobq_pause *pause)
{
    return pause->queue.p == NULL;
}

static int fail_if_globally_paused(const jobq_pause *remaining, jobq_slice name)
{
    for (const jobq_pause *pause = remaining; pause; pause = pause->next)
        if (is_global(pause))
            return jobq__error_set(JOBQ_EINCOMPLETE,
                                   "queue \"%.*s\" is still paused by the global pause; run "
                                   "\"jobqueue resume --all\"",
                                   (int)name.n, (const char *)name.p);
    return 0;
}

/* The list also has the pauses of single workers and hosts, which do not count. */
static int fail_if_any_queue_paused(const jobq_pause *remaining)
{
    char first[JOBQ_SCAN_QUEUE_SIZE] = "", word[JOBQ__SHELL_WORD_SIZE];
    size_t count = 0;

    for (const jobq_pause *pause = remaining; pause; pause = pause->next) {
        if (is_global(pause) || jobq__pause_is_for_workers(pause))
            continue;
        if (count == 0)
            jobq__str_one_line(first, sizeof(first), pause->queue.p, pause->queue.n);
        count++;
    }

    if (count == 0)
        return 0;
    return jobq__error_set(JOBQ_EINCOMPLETE,
                           "the global pause has ended, but %zu %s still paused individually; run "
                           "\"jobqueue resume %s%s\"%s",
                           count, count == 1 ? "queue is" : "queues are",
                           *first == '-' ? "-- " : "", jobq__shell_quote(first, word),
                           count == 1 ? "" : ", and see \"jobqueue stats\" for the others");
}

/* "jobqueue copy" keeps its target store under the global pause until the copy is complete. */
static int fail_if_unfinished_copy(jobq__store *store)
{
    int64_t copy_began_at_ms = 0;
    const int rc = jobq__copy_read_marker(store, &copy_began_at_ms);

    if (copy_began_at_ms == 0)
        return rc;
    return jobq__error_set(JOBQ_EINVAL, "cannot resume an unfinished copy, whose jobs would "
                                        "run twice; run \"jobqueue copy\" again");
}

int jobq_queue_resume(jobq_queue *queue, const char *name, size_t n)
{
    jobq_control control = {.action = JOBQ_CONTROL_RESUME,
                            .queue = jobq__slice(name, name ? n : 0)};
    int rc = name ? 0 : fail_if_unfinished_copy(queue->store);

    rc = rc ? rc : send_control(queue, &control);
    if (rc)
        return rc;
    return name ? fail_if_globally_paused(control.pauses, control.queue)
                : fail_if_any_queue_paused(control.pauses);
}

int jobq_queue_resume_jobs(jobq_queue *queue, const char *name, size_t n, jobq_selector jobs)
{
    int rc, is_paused;

    if (selects_all(jobs))
        return jobq_queue_resume(queue, name, n);
    rc = jobq__pause_remove(queue, name, n, jobs);
    if (rc < 0)
        return rc;

    is_paused = jobq_queue_is_paused(queue, name, n, NULL);
    if (is_paused <= 0) /* not paused, or an error */
        return is_paused;
    return jobq__error_set(JOBQ_EINCOMPLETE,
                           "the pause has ended, but the whole queue \"%.*s\" is still paused; "
                           "resume it too",
                           (int)n, name);
}

int jobq_queue_is_paused(jobq_queue *queue, const char *name, size_t n, int64_t *until_ms_out)
{
    jobq_control control = {.action = JOBQ_CONTROL_READ, .queue = jobq__slice(name, n)};
    int64_t until_ms;
    int rc;

    rc = send_control(queue, &control);
    if (rc < 0)
        return rc;
    until_ms = jobq__pause_until(control.pauses, control.queue, /* ignore_global */ false);
    if (until_ms_out && until_ms >= 0)
        *until_ms_out = until_ms;
    return until_ms >= 0;
}

/* The request is stored even if no live worker matches, for a worker that is still loading the old
 * code and is not listed yet. The workers are listed first, because they may exit right after the
 * request. */
static int restart_matching(jobq_queue *queue, jobq_slice queue_name, jobq_slice worker_name)
{
    jobq_workers *workers;
    int rc = jobq_queue_workers(queue, &workers);

    if (rc < 0)
        return rc;
    rc = jobq__count_if_failed(queue, jobq__restart_request(queue->store, queue_name, worker_name));
    if (rc == 0)
        rc = jobq__restart_check_match(workers, queue_name, worker_name);
    jobq_workers_free(workers);
    return rc;
}

int jobq_queue_restart_selected(jobq_queue *queue, const char *queue_name, size_t queue_n,
                                const char *worker_name, size_t worker_n)
{
    const jobq_slice any = jobq__slice_text("");
    int rc;

    jobq__error_clear();
    if (!queue_name && !worker_name)
        return send_control(queue, &(jobq_control){.action = JOBQ_CONTROL_RESTART});
    if (queue_name) {
        rc = jobq__check_queue(queue_name, queue_n);
        if (rc < 0)
            return rc;
    }
    if (worker_name && jobq__check_label(worker_name, worker_n) < 0)
        return jobq__error_invalid("name",
                                   "name must be 1 to 255 bytes of UTF-8 without control "
                                   "characters, got \"%.*s\"",
                                   (int)(worker_n < 64 ? worker_n : 64), worker_name);
    return restart_matching(queue, queue_name ? jobq__slice(queue_name, queue_n) : any,
                            worker_name ? jobq__slice(worker_name, worker_n) : any);
}

jobq_restart_mark jobq_queue_restart_mark(jobq_queue *queue)
{
    jobq_control control = {.action = JOBQ_CONTROL_READ};

    if (send_control(queue, &control) < 0)
        return (jobq_restart_mark){-1, -1};
    return (jobq_restart_mark){control.generation, control.control_version};
}

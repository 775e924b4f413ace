/* SPDX-License-Identifier: MIT
 *
 * Pauses, resumes and stops one worker, or all workers of a host.
 *
 * The user gives a host, a worker's id ("host:pid:random") or an abbreviation of an id. That text
 * is first resolved to a "target": a host or a whole id. A host covers all of its workers. An id
 * covers one "instance": that worker, and those with which its supervisor later replaces it.
 *
 * Both kinds of request are stored as pauses (core/control/pauses.h).
 */
#include <jobqueue/control.h>
#include <jobqueue/sys/rules.h>
#include <string.h>

#include "core/control/pauses.h"
#include "core/control/workers.h"
#include "util/error.h"
#include "util/shell.h"
#include "util/str.h"

enum {
    MAX_TARGET_BYTES = 120, /* with its prefix, it must fit in place of a queue's name */
    /* A stop request lasts this long, because an inline worker reads it only after its current
     * job. */
    STOP_TTL_MS = 24 * 60 * 60 * 1000
};

typedef struct {
    jobq_workers *workers; /* all live workers */
    jobq_limits *pauses;   /* all pauses of workers and hosts (they share a type with limits) */
    const char *target;    /* a host or a whole id; NULL until one has matched */
} worker_selection;

/* Examines one candidate in a search for `text`. *target is the match so far, or NULL. If `text`
 * names this worker or its host, that becomes the match. Two different matches are an error. */
static int match_worker(const char *id, const char *text, const char **target)
{
    if (!jobq__id_matches_worker(id, text))
        return 0;
    if (!*target) {
        *target = jobq__id_has_host(id, text) ? text : id;
        return 0;
    }
    if (jobq__target_covers(*target, id)) /* for example, a second worker of the named host */
        return 0;
    return jobq__error_invalid("worker", "\"%s\" matches both %s and %s; give the whole id", text,
                               *target, id);
}

static int search_live_workers(const jobq_workers *workers, const char *text, const char **target)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < jobq_workers_count(workers); i++)
        rc = match_worker(jobq_workers_get(workers, i)->id, text, target);
    return rc;
}

/* A pause outlasts its worker, so the user may name a paused worker or host that has exited. */
static int search_pauses(const jobq_limits *pauses, const char *text, const char **target)
{
    const jobq_limit *pause;
    int rc = 0;

    for (size_t i = 0; rc == 0 && (pause = jobq_limits_get(pauses, i)) != NULL; i++) {
        if (strcmp(pause->worker, text) == 0)
            *target = pause->worker;
        else if (strchr(pause->worker, ':')) /* an id, which `text` may abbreviate */
            rc = match_worker(pause->worker, text, target);
    }
    return rc;
}

/* Returns the name under which a pause of `target` is stored, or else `target` itself. If worker A
 * was paused and then replaced by B, resuming B must remove the pause that has the id of A. The
 * user may also give that stored name itself, as `text`. */
static const char *prefer_paused_name(const jobq_limits *pauses, const char *text,
                                      const char *target)
{
    const jobq_limit *pause;

    for (size_t i = 0; (pause = jobq_limits_get(pauses, i)) != NULL; i++)
        if (strcmp(pause->worker, text) == 0 || jobq__id_is_same_instance(pause->worker, target))
            target = pause->worker;
    return target;
}

static int fail_no_worker(const char *text)
{
    jobq__error_set(JOBQ_ENOTFOUND,
                    "no live worker has the id or host \"%s\"; \"jobqueue workers\" lists them",
                    text);
    return JOBQ_ENOTFOUND;
}

/* Loads the workers and pauses, and resolves `text` to the target. The caller frees the selection,
 * also after an error. */
static int select_target(jobq_queue *queue, const char *text, worker_selection *selection)
{
    int rc;

    if (!text || jobq__check_label(text, strlen(text)) < 0 || strlen(text) > MAX_TARGET_BYTES) {
        jobq__error_invalid("worker",
                            "worker must be an id or a host of 1 to %d bytes, got \"%.64s\"",
                            MAX_TARGET_BYTES, text ? text : "");
        return JOBQ_EINVAL;
    }
    rc = jobq_queue_workers(queue, &selection->workers);
    rc = rc < 0 ? rc : jobq_queue_paused_workers(queue, &selection->pauses);
    rc = rc < 0 ? rc : search_live_workers(selection->workers, text, &selection->target);
    if (rc < 0)
        return rc;
    if (selection->target) {
        selection->target = prefer_paused_name(selection->pauses, text, selection->target);
        return 0;
    }

    rc = search_pauses(selection->pauses, text, &selection->target);
    if (rc < 0)
        return rc;
    return selection->target ? 0 : fail_no_worker(text);
}

static void free_selection(worker_selection *selection)
{
    jobq_workers_free(selection->workers);
    jobq_limits_free(selection->pauses);
}

static jobq_slice request_name(char out[JOBQ__QUEUE_SIZE], const char *prefix, const char *target)
{
    jobq__format(out, JOBQ__QUEUE_SIZE, "%s%s", prefix, target);
    return jobq__slice_text(out);
}

/* Stores (JOBQ_CONTROL_PAUSE) or removes (JOBQ_CONTROL_RESUME) a request. It is the `prefix` that
 * says whether the request is to pause or to stop. */
static int send_request(jobq_queue *queue, jobq_control control, const char *prefix,
                        const char *target)
{
    char name[JOBQ__QUEUE_SIZE];

    control.queue = request_name(name, prefix, target);
    control.out = &queue->batch;
    jobq__batch_reset(control.out);
    return jobq__count_if_failed(queue, jobq__store_control(queue->store, &control));
}

int jobq_queue_pause_worker(jobq_queue *queue, const char *worker, int64_t ttl_ms,
                            jobq_attribution attribution)
{
    char name[JOBQ__QUEUE_SIZE];
    worker_selection selection = {0};
    int rc = jobq__pause_check(ttl_ms, attribution);

    rc = rc < 0 ? rc : select_target(queue, worker, &selection);
    if (rc == 0)
        rc = jobq__pause_store(queue, request_name(name, JOBQ__PAUSE_WORKER, selection.target),
                               ttl_ms, attribution);
    free_selection(&selection);
    return rc;
}

bool jobq_pause_covers_worker(const jobq_limit *pause, const jobq_worker_info *worker)
{
    return jobq__target_covers(pause->worker, worker->id);
}

/* Whether the target `other` covers a live worker that the selected target covers too. */
static bool overlaps(const worker_selection *selection, const char *other)
{
    const jobq_worker_info *worker;

    for (size_t i = 0; (worker = jobq_workers_get(selection->workers, i)) != NULL; i++)
        if (jobq__target_covers(selection->target, worker->id) &&
            jobq__target_covers(other, worker->id))
            return true;
    return false;
}

/* Removes the target's own pause. Fails with JOBQ_EINCOMPLETE if another pause still applies, such
 * as that of the worker's host, and otherwise with JOBQ_ENOTFOUND if it was not paused. */
static int resume_selected(jobq_queue *queue, const worker_selection *selection)
{
    const jobq_limit *pause, *own = NULL, *other = NULL;
    char word[JOBQ__SHELL_WORD_SIZE];
    int rc = 0;

    for (size_t i = 0; (pause = jobq_limits_get(selection->pauses, i)) != NULL; i++) {
        if (strcmp(pause->worker, selection->target) == 0)
            own = pause;
        else if (overlaps(selection, pause->worker))
            other = pause;
    }

    if (own)
        rc = send_request(queue, (jobq_control){.action = JOBQ_CONTROL_RESUME}, JOBQ__PAUSE_WORKER,
                          selection->target);
    if (rc != 0)
        return rc;
    if (other)
        return jobq__error_set(JOBQ_EINCOMPLETE,
                               "%s is still paused; run \"jobqueue resume --worker=%s\"",
                               other->worker, jobq__shell_quote(other->worker, word));
    if (!own)
        return jobq__error_set(JOBQ_ENOTFOUND, "cannot resume %s: it is not paused",
                               selection->target);
    return 0;
}

int jobq_queue_resume_worker(jobq_queue *queue, const char *worker)
{
    worker_selection selection = {0};
    int rc = select_target(queue, worker, &selection);

    rc = rc < 0 ? rc : resume_selected(queue, &selection);
    free_selection(&selection);
    return rc;
}

/* Asks the covered workers to stop, and returns their number or an error code. Each gets its own
 * request, so that workers that start on the host later are unaffected. */
static int stop_selected(jobq_queue *queue, const worker_selection *selection)
{
    const jobq_control request = {.action = JOBQ_CONTROL_PAUSE, .ttl_ms = STOP_TTL_MS};
    const jobq_worker_info *worker, *unstoppable = NULL;
    char word[JOBQ__SHELL_WORD_SIZE];
    int rc, count = 0;

    for (size_t i = 0; (worker = jobq_workers_get(selection->workers, i)) != NULL; i++) {
        if (!jobq__target_covers(selection->target, worker->id))
            continue;
        if (jobq__is_manual_consumer(worker)) {
            unstoppable = worker;
            continue;
        }
        rc = send_request(queue, request, JOBQ__STOP_WORKER, worker->id);
        if (rc < 0)
            return rc;
        count++;
    }

    if (unstoppable)
        return jobq__error_set(
            JOBQ_EINCOMPLETE,
            "%d stopping, but %s cannot be stopped, because it runs its own loop, as queue:work "
            "and messenger:consume do; run \"jobqueue pause --worker=%s\", or send it SIGTERM",
            count, unstoppable->id, jobq__shell_quote(selection->target, word));
    return count ? count : fail_no_worker(selection->target);
}

int jobq_queue_stop_worker(jobq_queue *queue, const char *worker)
{
    worker_selection selection = {0};
    int rc = select_target(queue, worker, &selection);

    rc = rc < 0 ? rc : stop_selected(queue, &selection);
    free_selection(&selection);
    return rc;
}

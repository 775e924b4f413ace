/* SPDX-License-Identifier: MIT
 *
 * Whether a cached result is sent depends on its age. For the dead jobs, whose interval_ms is 10 s:
 *
 *     age of the result   is it sent?   does a new run start?
 *     under 10 s          yes           no
 *     10 to 30 s          yes           yes
 *     over 30 s           no            yes
 */
#include "server/routes/background.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "server/cache/sampler.h"
#include "server/routes/api.h"
#include "util/os/process.h"

enum {
    POLL_NS = 2000000,
    MAX_AGE_INTERVALS = 3,  /* a result expires after this many times its task's interval_ms */
    UNSENT_RESULT_MS = 5000 /* how long a result that no client has received counts as new */
};

/* One execution of a task. A task has at most two: `running`, and the `latest` finished one. */
struct jobq__background_run {
    pthread_t thread;
    atomic_bool is_finished;

    /* Set before the thread starts. */
    int64_t started_at_ms;
    int (*handle)(jobq__request *request);
    jobq__request request; /* has a store connection, but no client or parameters */
    const char *hidden_fields;
    bool hides_credentials;

    /* Set by the thread. The event loop may read them once is_finished is true. */
    char *text; /* the reply's JSON, without the outer braces */
    size_t length;
    bool has_failed;
    int64_t ended_at_ms;

    bool was_sent; /* the event loop has sent the result to a client */
};

static void *run_handler(void *argument)
{
    jobq__background_run *run = argument;
    jobq__json json = {.out = open_memstream(&run->text, &run->length),
                       .depth = 1, /* omit the outer braces */
                       .hidden_fields = run->hidden_fields,
                       .hides_credentials = run->hides_credentials};

    run->request.json = &json;
    if (json.out) {
        const bool is_written = run->handle(&run->request) >= 0 && !ferror(json.out);

        run->has_failed = fclose(json.out) != 0 || !is_written;
    } else {
        run->has_failed = true;
    }
    run->request.json = NULL;
    jobq_queue_free(run->request.queue);
    run->ended_at_ms = jobq__clock_wall_ms();
    atomic_store(&run->is_finished, true);
    return NULL;
}

static int start_run(jobq__server *server, const jobq__background_reply *reply)
{
    jobq__background_run *run = calloc(1, sizeof(*run));
    int rc;

    if (!run)
        return JOBQ_ENOMEM;

    run->started_at_ms = jobq__clock_wall_ms();
    run->handle = reply->handle;
    run->hidden_fields = jobq__api_hidden_fields(server);
    run->hides_credentials = server->options.read_only;
    rc = jobq_queue_clone(server->queue, &run->request.queue);
    if (rc == 0 && jobq__thread_start(&run->thread, run_handler, run) != 0) {
        jobq_queue_free(run->request.queue);
        rc = JOBQ_ENOMEM;
    }
    if (rc == 0)
        server->tasks[reply->kind].running = run;
    else
        free(run);
    return rc;
}

static void join_and_free_run(jobq__background_run *run)
{
    if (!run)
        return;
    pthread_join(run->thread, NULL);
    free(run->text);
    free(run);
}

/* If the background run has finished, its result replaces the previous one in task->latest.
 * Returns true if no run is in progress. */
static bool collect_finished_run(jobq__background_task *task)
{
    if (task->running && atomic_load(&task->running->is_finished)) {
        join_and_free_run(task->latest);
        task->latest = task->running;
        task->running = NULL;
    }
    return !task->running;
}

/* Whether the run (may be NULL) ended less than `limit_ms` ago. If the clock has been set back, the
 * age can be negative, and the run counts as old. */
static bool is_younger_than(const jobq__background_run *run, int64_t limit_ms)
{
    const int64_t age_ms = run ? jobq__clock_wall_ms() - run->ended_at_ms : -1;

    return age_ms >= 0 && age_ms < limit_ms;
}

static void write_result(jobq__request *request, jobq__background_run *run)
{
    jobq__json_raw(request->json, NULL, run->text, run->length);
    jobq__json_time(request->json, "sampled_at", run->started_at_ms);
    run->was_sent = true;
}

void jobq__background_start_if_due(jobq__server *server, const jobq__background_reply *reply)
{
    jobq__background_task *task = &server->tasks[reply->kind];

    if (server->embedded || !collect_finished_run(task))
        return;
    if (is_younger_than(task->latest, reply->interval_ms))
        return;
    /* If the task cannot start, requests compute their own replies. */
    if (jobq__sampler_is_store_large(server->sampler))
        start_run(server, reply);
}

bool jobq__background_reply_if_cached(jobq__request *request, const jobq__background_reply *reply)
{
    jobq__server *server = request->server;
    jobq__background_run *run;

    jobq__background_start_if_due(server, reply);
    run = server->tasks[reply->kind].latest;
    if (!is_younger_than(run, MAX_AGE_INTERVALS * reply->interval_ms) || run->has_failed)
        return false;
    if (run->started_at_ms <= server->changed_at_ms)
        return false; /* the user would not see the effect of their action */
    if (!jobq__sampler_is_store_large(server->sampler))
        return false;
    write_result(request, run);
    return true;
}

/* A run that has finished between two requests of the client is used instead of starting
 * another. */
int jobq__background_await(jobq__request *request, const jobq__background_reply *reply)
{
    const int64_t deadline_ms = jobq__api_deadline();
    jobq__background_task *task = &request->server->tasks[reply->kind];
    const bool is_running = !collect_finished_run(task);
    const bool has_new_result =
        is_younger_than(task->latest, UNSENT_RESULT_MS) && !task->latest->was_sent;

    if (!is_running && !has_new_result) {
        const int rc = start_run(request->server, reply);

        if (rc < 0)
            return rc;
    }

    while (!collect_finished_run(task)) {
        if (jobq__api_is_past(deadline_ms))
            return 0;
        nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    }
    if (task->latest->has_failed) {
        /* The next request will start a new run. Only the health checks are awaited, and they fail
         * only for lack of memory. */
        task->latest->was_sent = true;
        return JOBQ_ENOMEM;
    }
    write_result(request, task->latest);
    return 1;
}

void jobq__background_stop(jobq__server *server)
{
    for (size_t i = 0; i < JOBQ__BACKGROUND_KINDS; i++) {
        join_and_free_run(server->tasks[i].running);
        join_and_free_run(server->tasks[i].latest);
    }
}

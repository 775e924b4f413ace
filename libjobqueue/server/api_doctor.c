/* SPDX-License-Identifier: MIT
 *
 * The handler for the health checks of `jobqueue doctor`. They count the jobs of every queue, which
 * can take seconds, so they run on a thread with its own connection. A client repeats its request
 * until they are complete.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "server/api.h"
#include "server/thread.h"

enum { POLL_NS = 2000000, MAX_AGE_MS = 5000 };

struct jobq__doctor_run {
    pthread_t thread;
    atomic_bool is_finished; /* until then, the remaining fields belong to the thread */
    jobq_queue *queue;
    jobq__json json; /* writes the list of findings to `text` */
    char *text;
    size_t length;
    bool is_out_of_memory;
    int64_t problems, stale_at_ms;
};

static void write_finding(void *user_data, const jobq_finding *finding)
{
    jobq__doctor_run *run = user_data;

    run->problems += finding->severity == JOBQ_FINDING_PROBLEM;
    jobq__json_open(&run->json, NULL, '{');
    jobq_finding_fields(finding, JOBQ__JSON_FIELDS(&run->json));
    jobq__json_close(&run->json, '}');
}

static void *run_checks(void *argument)
{
    jobq__doctor_run *run = argument;
    FILE *out = open_memstream(&run->text, &run->length);

    if (out) {
        run->json = (jobq__json){.out = out};
        jobq__json_open(&run->json, NULL, '[');
        /* An unusable store is not an error here, because the findings explain it. */
        jobq_queue_doctor(run->queue, write_finding, run);
        jobq__json_close(&run->json, ']');
        run->is_out_of_memory = ferror(out);
    }
    run->is_out_of_memory |= !out || fclose(out) != 0;
    jobq_queue_free(run->queue);
    run->stale_at_ms = jobq__api_deadline() + MAX_AGE_MS;
    atomic_store(&run->is_finished, true);
    return NULL;
}

static int start_checks(jobq__server *server)
{
    jobq__doctor_run *run = calloc(1, sizeof(*run));
    int rc = run ? jobq_queue_clone(server->queue, &run->queue) : JOBQ_ENOMEM;

    if (rc == 0 && jobq__server_start_thread(&run->thread, run_checks, run) != 0) {
        jobq_queue_free(run->queue);
        rc = JOBQ_ENOMEM;
    }
    if (rc == 0)
        server->doctor_run = run;
    else
        free(run);
    return rc;
}

void jobq__api_stop_doctor(jobq__server *server)
{
    jobq__doctor_run *run = server->doctor_run;

    if (!run)
        return;
    pthread_join(run->thread, NULL);
    free(run->text);
    free(run);
    server->doctor_run = NULL;
}

static int get_doctor(jobq__request *request)
{
    const int64_t deadline_ms = jobq__api_deadline();
    jobq__server *server = request->server;
    jobq__doctor_run *run = server->doctor_run;
    bool is_finished;
    int rc = 0;

    /* The client that started these checks did not wait for them. */
    if (run && atomic_load(&run->is_finished) && jobq__api_is_past(run->stale_at_ms))
        jobq__api_stop_doctor(server);
    if (!server->doctor_run && (rc = start_checks(server)) != 0)
        return rc;
    run = server->doctor_run;
    while (!(is_finished = atomic_load(&run->is_finished)) && !jobq__api_is_past(deadline_ms))
        nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);

    jobq__json_bool(request->json, "complete", is_finished);
    jobq__json_int(request->json, "problems", is_finished ? run->problems : 0);
    if (!is_finished) {
        jobq__json_raw(request->json, "findings", "[]", 2);
        return 0;
    }
    if (run->is_out_of_memory)
        rc = JOBQ_ENOMEM;
    else
        jobq__json_raw(request->json, "findings", run->text, run->length);
    jobq__api_stop_doctor(server);
    return rc;
}

const jobq__route jobq__api_doctor_routes[] = {
    {"GET", "/api/doctor", .handle = get_doctor, .never_blocks = true},
    {0},
};

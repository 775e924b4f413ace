/* SPDX-License-Identifier: MIT
 *
 * `jobqueue work --exec`: runs an external program for each job. Exit status 0 completes the job,
 * 75 returns it to the queue without using a try, and any other status fails the attempt.
 */
#include "exec.h"

#include <jobqueue/sys/console.h>
#include <jobqueue/sys/worker.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

enum { EXIT_USAGE = 2, EXIT_RELEASE = 75 /* EX_TEMPFAIL in sysexits.h */ };

typedef struct {
    char **args;
    char path[PATH_MAX];
} exec_program;

/* Attaches an error to the job and returns `outcome`. `class_name` takes the place of an
 * exception's class. */
static int fail_with(jobq_job *job, jobq_outcome outcome, const char *class_name,
                     const char *message, size_t n)
{
    jobq_job_set_error(job, class_name, strlen(class_name), message, n, NULL, 0, NULL, 0);
    return outcome;
}

/* Records an error such as "exit status 3: <last line of stderr>". A timeout is mentioned first. */
static int fail_with_status(jobq_job *job, const program_result *result, jobq_outcome outcome)
{
    char message[LAST_LINE_SIZE + 192];
    const char *class_name = WIFSIGNALED(result->status) ? "Signal" : "ExitStatus";
    int n = 0;

    if (outcome == JOBQ_OUTCOME_TIMED_OUT)
        n = snprintf(message, sizeof(message), "the job exceeded its timeout of %g s: ",
                     (double)jobq_job_get(job, JOBQ_JOB_TIMEOUT_MS) / 1000);
    if (WIFSIGNALED(result->status))
        n += snprintf(message + n, sizeof(message) - (size_t)n, "killed by signal %d (%s)",
                      WTERMSIG(result->status), strsignal(WTERMSIG(result->status)));
    else
        n += snprintf(message + n, sizeof(message) - (size_t)n, "exit status %d",
                      WEXITSTATUS(result->status));
    if (result->last_line_n) {
        memcpy(message + n, ": ", 2);
        memcpy(message + n + 2, result->last_line, result->last_line_n);
        n += 2 + (int)result->last_line_n;
    }
    return fail_with(job, outcome, class_name, message, (size_t)n);
}

/* Returns the job's outcome, and attaches an error to the job if it has failed. An interrupted
 * program has not completed its job, even if it handles SIGTERM and exits with 0. */
static int outcome_from_exit(jobq_job *job, const exec_program *program,
                             const program_result *result)
{
    char message[PATH_MAX + 128];
    int n;

    if (result->start_errno) {
        n = snprintf(message, sizeof(message), "could not start %s: %s", program->path,
                     strerror(result->start_errno));
        return fail_with(job, JOBQ_OUTCOME_FAILED, "StartError", message, (size_t)n);
    }
    if (result->interrupt == JOBQ_INTERRUPT_STOP)
        return JOBQ_OUTCOME_STOPPED;
    if (result->interrupt == JOBQ_INTERRUPT_TIMEOUT)
        return fail_with_status(job, result, JOBQ_OUTCOME_TIMED_OUT);
    if (WIFEXITED(result->status) && WEXITSTATUS(result->status) == 0)
        return JOBQ_OUTCOME_DONE;
    if (WIFEXITED(result->status) && WEXITSTATUS(result->status) == EXIT_RELEASE)
        return JOBQ_OUTCOME_RELEASED;
    return fail_with_status(job, result, JOBQ_OUTCOME_FAILED);
}

/* The worker calls this handler for every job. Returns a jobq_outcome. */
static int run_job(jobq_job *job, void *user_data)
{
    const exec_program *program = user_data;
    program_result result;
    char **env, *json;
    size_t json_n, body_n;
    int format;
    const void *body = jobq_job_body(job, &body_n, &format);

    if (jobq_payload_to_json(format, body, body_n, &json, &json_n) < 0) {
        const char *message = jobq_error_message(jobq_error_last());

        return fail_with(job, JOBQ_OUTCOME_UNDECODABLE, "PayloadError", message, strlen(message));
    }
    env = job_env_new(job);
    if (!env) {
        const char *message = "out of memory";

        jobq_text_free(json);
        return fail_with(job, JOBQ_OUTCOME_FAILED, "StartError", message, strlen(message));
    }

    program_run(job, program->path, program->args, env, json, json_n, &result);
    job_env_free(env);
    jobq_text_free(json);
    return outcome_from_exit(job, program, &result);
}

static int run_worker(jobq_queue *queue, exec_program *program, const char *const *queues,
                      size_t count, const jobq_conf *overrides)
{
    const jobq_worker_hooks hooks = {.size = sizeof(hooks), .interrupt = program_interrupt};
    jobq_worker *worker;
    int rc = jobq_worker_new(queue, overrides, &worker);

    if (rc < 0)
        return rc;
    jobq_worker_set_resolver(worker, true); /* accept jobs of any name */
    rc = jobq_worker_set_hooks(worker, &hooks);
    if (rc >= 0)
        rc = jobq_worker_run(worker, queues, count, run_job, program);
    jobq_worker_free(worker);
    return rc;
}

/* Resolves the program at startup, so that a wrong path does not fail every job. */
static bool find_program(exec_program *program, const char *command_line)
{
    const char *error;
    int rc;

    program->args = split_args(command_line, &error);
    if (!program->args) {
        fprintf(stderr, "error: --exec: \"%s\" %s\n", command_line, error);
        return false;
    }
    rc = program_find(program->args[0], program->path, sizeof(program->path));
    if (rc == 0)
        return true;
    fprintf(stderr, "error: --exec: cannot run \"%s\": %s\n", program->args[0], strerror(rc));
    return false;
}

int exec_work(void *user_data, const char *command_line, const char *dsn, const char *const *queues,
              size_t count, const jobq_conf *overrides)
{
    exec_program program = {0};
    jobq_queue *queue;
    int rc;

    (void)user_data;
    if (!find_program(&program, command_line)) {
        free(program.args);
        return EXIT_USAGE;
    }
    /* With --reload, the worker restarts when the program's file changes. */
    jobq_console_loaded(program.path, strlen(program.path));

    rc = jobq_queue_new(dsn, NULL, &queue);
    if (rc >= 0) {
        rc = run_worker(queue, &program, queues, count, overrides);
        jobq_queue_free(queue);
    }
    free(program.args);
    return rc;
}

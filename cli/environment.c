/* SPDX-License-Identifier: MIT
 *
 * Builds the environment for the program of work --exec: the worker's own, plus JOBQUEUE_ID and
 * the other variables that describe the job.
 */
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "exec.h"

extern char **environ;

typedef struct {
    const char *name;
    jobq_job_number field;
} job_variable;

static const job_variable numbers[] = {
    {"VERSION", JOBQ_JOB_VERSION},       {"PRIORITY", JOBQ_JOB_PRIORITY},
    {"ATTEMPT", JOBQ_JOB_ATTEMPT},       {"FAILURES", JOBQ_JOB_FAILURES},
    {"CRASHES", JOBQ_JOB_CRASHES},       {"RELEASES", JOBQ_JOB_RELEASES},
    {"DELIVERIES", JOBQ_JOB_DELIVERIES}, {"STALLS", JOBQ_JOB_STALLS},
    {"FENCE", JOBQ_JOB_FENCE},           {"TRIES", JOBQ_JOB_TRIES}};
/* The library has these in milliseconds, and the program receives them in seconds. */
static const job_variable times[] = {{"TIMEOUT", JOBQ_JOB_TIMEOUT_MS},
                                     {"ENQUEUED_AT", JOBQ_JOB_ENQUEUED_AT_MS}};
enum {
    NUMBER_COUNT = JOBQ_ARRAY_LENGTH(numbers),
    TIME_COUNT = JOBQ_ARRAY_LENGTH(times),
    STRING_COUNT = 4, /* ID, NAME, QUEUE and CONTEXT */
    JOB_VARIABLE_COUNT = STRING_COUNT + NUMBER_COUNT + TIME_COUNT
};

/* Returns "JOBQUEUE_name=value", or NULL if out of memory. */
static char *format_variable(const char *name, const char *value)
{
    char *entry;

    return asprintf(&entry, "JOBQUEUE_%s=%s", name, value) < 0 ? NULL : entry;
}

/* Returns the job's context as a JSON object, or NULL. The pairs are written as MessagePack and
 * then converted, so that the library escapes them. */
static char *context_to_json(const jobq_job *job)
{
    jobq_writer *writer = jobq_writer_new(/* max bytes */ 1 << 20);
    const char *key, *value;
    size_t key_n, value_n, packed_n, json_n, count = 0;
    const void *packed;
    char *json = NULL;
    int rc;

    if (!writer)
        return NULL;
    while (jobq_job_context(job, count, &key, &key_n, &value, &value_n))
        count++;
    jobq_writer_map(writer, count);
    for (size_t i = 0; jobq_job_context(job, i, &key, &key_n, &value, &value_n); i++) {
        jobq_writer_str(writer, key, key_n);
        jobq_writer_str(writer, value, value_n);
    }

    rc = jobq_writer_finish(writer, &packed, &packed_n);
    if (rc == 0)
        rc = jobq_payload_to_json(JOBQ_FORMAT_MSGPACK, packed, packed_n, &json, &json_n);
    jobq_writer_free(writer);
    return rc < 0 ? NULL : json;
}

/* Whether one of the job's variables, at the start of `env`, has the name of this entry. */
static bool is_overridden(const char *inherited_entry, char *const *env)
{
    const size_t prefix_n = strcspn(inherited_entry, "=") + 1; /* "NAME=" */

    for (size_t i = 0; i < JOB_VARIABLE_COUNT; i++)
        if (strncmp(inherited_entry, env[i], prefix_n) == 0)
            return true;
    return false;
}

/* Fills the first JOB_VARIABLE_COUNT entries. An entry is NULL if there was no memory for it. */
static void add_job_variables(char **env, const jobq_job *job)
{
    char *context = context_to_json(job);
    size_t count = 0;
    char text[48];

    env[count++] = format_variable("ID", jobq_job_id(job));
    env[count++] = format_variable("NAME", jobq_job_name(job, NULL));
    env[count++] = format_variable("QUEUE", jobq_job_queue(job, NULL));
    env[count++] = format_variable("CONTEXT", context ? context : "{}");
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        snprintf(text, sizeof(text), "%lld", (long long)jobq_job_get(job, numbers[i].field));
        env[count++] = format_variable(numbers[i].name, text);
    }
    for (size_t i = 0; i < TIME_COUNT; i++) {
        snprintf(text, sizeof(text), "%.3f", (double)jobq_job_get(job, times[i].field) / 1000);
        env[count++] = format_variable(times[i].name, text);
    }
    jobq_text_free(context);
}

void job_env_free(char **env)
{
    for (size_t i = 0; env && i < JOB_VARIABLE_COUNT; i++)
        free(env[i]);
    free(env);
}

/* The job's variables come first and are allocated. The remaining entries point into environ. */
char **job_env_new(const jobq_job *job)
{
    size_t inherited = 0, count = JOB_VARIABLE_COUNT;
    char **env;

    while (environ && environ[inherited])
        inherited++;
    env = calloc(JOB_VARIABLE_COUNT + inherited + 1, sizeof(*env));
    if (!env)
        return NULL;

    add_job_variables(env, job);
    for (size_t i = 0; i < JOB_VARIABLE_COUNT; i++)
        if (!env[i]) {
            job_env_free(env);
            return NULL;
        }
    for (size_t i = 0; i < inherited; i++)
        if (!is_overridden(environ[i], env))
            env[count++] = environ[i];
    return env;
}

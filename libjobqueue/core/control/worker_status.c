/* SPDX-License-Identifier: MIT */
#include "core/control/worker_status.h"

#include <string.h>

#include "config/validate.h"
#include "util/str.h"

/* Returns the text, or "?" if it is not a valid name. Other programs can insert jobs with any bytes
 * in their names, which must not add lines to the status or make the store reject the heartbeat. */
static const char *printable(const char *text)
{
    return jobq__check_label(text, strlen(text)) == 0 ? text : "?";
}

void jobq__worker_status_write(const jobq__worker_status *status, jobq__buf *out)
{
    const size_t length_before = out->n;

    jobq__buf_addf(out, "memory\t%lld\n", (long long)status->memory_bytes);
    for (size_t i = 0; i < status->job_count; i++) {
        const jobq_running_job *job = &status->jobs[i];

        jobq__buf_addf(out, "job\t%lld\t%s\t%s\t%s\t%lld\n", (long long)job->started_at_ms,
                       printable(job->id), printable(job->queue), printable(job->name),
                       (long long)job->pid);
        if (job->step.name)
            jobq__buf_addf(out, "step\t%lld\t%s\t%lld\n", (long long)job->step.started_at_ms,
                           printable(job->step.name), (long long)job->step.occurrence);
    }
    for (size_t i = 0; i < status->child_count; i++)
        jobq__buf_addf(out, "child\t%lld\n", (long long)status->child_pids[i]);
    if (status->is_unresponsive)
        jobq__buf_adds(out, "unresponsive\t1\n");
    if (status->is_in_maintenance)
        jobq__buf_adds(out, "maintenance\t1\n");
    if (status->is_stopping)
        jobq__buf_adds(out, "stopping\t1\n");
    if (status->is_paused)
        jobq__buf_adds(out, "paused\t1\n");
    if (out->failed) /* out of memory: send the heartbeat without a status */
        out->n = length_before;
    out->failed = false;
}

/* The positions of the fields. Every line begins with its kind and a number. */
enum { KIND, NUMBER, JOB_ID, JOB_QUEUE, JOB_NAME, JOB_PID, FIELDS };
enum { STEP_NAME = NUMBER + 1, STEP_OCCURRENCE };

static bool read_number(const char *field, int64_t *out)
{
    return field && jobq__str_int(field, strlen(field), out);
}

static void read_step(jobq__worker_status *status, const char *const *fields, int64_t started_at_ms)
{
    jobq_running_step step = {.name = fields[STEP_NAME], .started_at_ms = started_at_ms};

    if (status->job_count > 0 && read_number(fields[STEP_OCCURRENCE], &step.occurrence))
        status->jobs[status->job_count - 1].step = step;
}

void jobq__worker_status_read_line(jobq__worker_status *status, char *line)
{
    const char *fields[FIELDS] = {[KIND] = line}; /* missing fields stay NULL */
    int64_t number, pid;

    for (size_t i = NUMBER; i < FIELDS && (line = strchr(line, '\t')) != NULL; i++) {
        *line++ = '\0';
        fields[i] = line;
    }
    if (!read_number(fields[NUMBER], &number))
        return;
    if (strcmp(fields[KIND], "memory") == 0)
        status->memory_bytes = number;
    else if (strcmp(fields[KIND], "unresponsive") == 0)
        status->is_unresponsive = true;
    else if (strcmp(fields[KIND], "maintenance") == 0)
        status->is_in_maintenance = true;
    else if (strcmp(fields[KIND], "stopping") == 0)
        status->is_stopping = true;
    else if (strcmp(fields[KIND], "paused") == 0)
        status->is_paused = true;
    else if (strcmp(fields[KIND], "child") == 0 && status->child_count < status->child_capacity)
        status->child_pids[status->child_count++] = number;
    else if (strcmp(fields[KIND], "step") == 0)
        read_step(status, fields, number);
    else if (strcmp(fields[KIND], "job") == 0 && read_number(fields[JOB_PID], &pid) &&
             status->job_count < JOBQ_MAX_RUNNING_JOBS)
        status->jobs[status->job_count++] = (jobq_running_job){.id = fields[JOB_ID],
                                                               .name = fields[JOB_NAME],
                                                               .queue = fields[JOB_QUEUE],
                                                               .started_at_ms = number,
                                                               .pid = pid};
}

/* SPDX-License-Identifier: MIT
 *
 * Prints the durable steps of a job, and the step at which it waits.
 */
#include "console/format/steps.h"

#include <jobqueue/steps.h>

#include "console/format/print.h"
#include "console/format/table.h"
#include "util/str.h"

enum { MAX_VALUE_BYTES = 200 }; /* in the table; --json has the whole value */

typedef struct {
    jobq__cli *cli;
    jobq__table table;
    size_t count;
    jobq_step_info waiting; /* only a name, kind, due time and flow; no name if there is none */
} printer;

/* A deployment may have removed an earlier step while the job waited, so the last one counts. */
static void note_waiting(printer *p, const jobq_step_info *info)
{
    if (info->step.state != JOBQ_STEP_SUSPENDED)
        return;
    p->waiting = (jobq_step_info){
        .name = jobq__cli_format(p->cli, "%s", info->signals ? info->signals : info->name),
        .kind = info->kind,
        .due_at_ms = info->due_at_ms,
        .flow_id = info->flow_id ? jobq__cli_format(p->cli, "%s", info->flow_id) : NULL};
}

static void visit_steps(printer *p, const jobq_info *job,
                        void (*visit)(const jobq_step_info *, void *))
{
    size_t n = 0;
    const char *id = jobq_info_text(job, JOBQ_INFO_ID, &n);
    const int rc =
        jobq_queue_steps(p->cli->queue, jobq__cli_format(p->cli, "%.*s", (int)n, id), visit, p);

    if (rc < 0 && rc != JOBQ_ENOTFOUND) /* only the summary of a done job may remain */
        jobq__cli_fail(p->cli);
    if (jobq_info_number(job, JOBQ_INFO_STATE) != JOBQ_DELAYED)
        p->waiting.name = NULL;
}

/* Returns -1 if the step has not ended. */
static int64_t duration_ms(const jobq_step_info *info)
{
    if (info->ended_at_ms == 0)
        return -1;
    return info->ended_at_ms > info->started_at_ms ? info->ended_at_ms - info->started_at_ms : 0;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void put_step(const jobq_step_info *info, void *user_data)
{
    printer *p = user_data;
    jobq__json *j = p->cli->json;

    jobq__json_open(j, NULL, '{');
    jobq_step_fields(info, "value_error", JOBQ__JSON_FIELDS(j));
    jobq__json_seconds(j, "duration", duration_ms(info));
    jobq__json_close(j, '}');
    note_waiting(p, info);
}

void jobq__steps_json(jobq__cli *cli, const jobq_info *job)
{
    printer p = {.cli = cli};
    jobq__json *j = cli->json;

    jobq__json_open(j, "steps", '[');
    visit_steps(&p, job, put_step);
    jobq__json_close(j, ']');
    if (!p.waiting.name) {
        jobq__json_null(j, "waiting_for");
        return;
    }
    jobq__json_open(j, "waiting_for", '{');
    jobq__json_string(j, "name", p.waiting.name);
    jobq__json_string(j, "kind", jobq_step_kind_name(p.waiting.kind));
    jobq__json_time(j, "due_at", p.waiting.due_at_ms);
    jobq__json_string(j, "flow_id", p.waiting.flow_id);
    jobq__json_close(j, '}');
}

/* ---- text ------------------------------------------------------------------------------------ */

static const char *format_result(jobq__cli *cli, const jobq_step_info *info)
{
    const jobq_step *step = &info->step;
    const jobq_step_value value = step->value;
    const char *text;
    size_t n = 0, shown;
    char *json;

    if (step->error_class)
        return jobq__cli_format(cli, "%s: %s", jobq__cli_sanitize(cli, step->error_class),
                                jobq__cli_sanitize(cli, step->error_message));
    if (step->state == JOBQ_STEP_SUSPENDED || !value.body)
        return "";
    if (jobq_payload_to_json(value.format, value.body, value.n, &json, &n) < 0)
        return jobq__cli_format(cli, "unavailable: %s",
                                jobq__cli_sanitize(cli, jobq_error_message(jobq_error_last())));
    shown = jobq__utf8_truncate(json, n, MAX_VALUE_BYTES);
    text = jobq__cli_format(
        cli, "%s%s%s",
        step->state == JOBQ_STEP_RUNNING && info->kind == JOBQ_STEP_KIND_FUNCTION ? "cursor " : "",
        jobq__cli_sanitize_n(cli, json, shown), shown < n ? "..." : "");
    jobq_text_free(json);
    return text;
}

static void add_row(const jobq_step_info *info, void *user_data)
{
    printer *p = user_data;
    jobq__cli *cli = p->cli;
    const char *name = jobq__cli_sanitize(cli, info->name);

    if (p->count++ == 0)
        jobq__table_begin(&p->table, cli, "STEP", "KIND", "STATE", "STARTED", ">DURATION", "RESULT",
                          (char *)NULL);
    jobq__table_add(&p->table, info->occurrence ? jobq__cli_format(cli, "%s #%lld", name,
                                                                   (long long)info->occurrence + 1)
                                                : name);
    jobq__table_add(&p->table, jobq_step_kind_name(info->kind));
    jobq__table_add(&p->table, info->kind == JOBQ_STEP_KIND_SIGNAL
                                   ? "unused"
                                   : jobq_step_state_name(info->step.state));
    jobq__table_add(&p->table, jobq__cli_time(cli, info->started_at_ms));
    jobq__table_add(&p->table, jobq__cli_duration(cli, duration_ms(info)));
    jobq__table_add(&p->table, format_result(cli, info));
    note_waiting(p, info);
}

static void print_waiting(jobq__cli *cli, const jobq_step_info *info)
{
    const char *name = jobq__cli_sanitize(cli, info->name);
    const char *due = jobq__cli_time(cli, info->due_at_ms);

    if (info->kind == JOBQ_STEP_KIND_CALL)
        printf("waiting    for the child jobs of \"%s\" (%s)\n", name,
               jobq__cli_sanitize(cli, info->flow_id));
    else
        printf("waiting    for the %s \"%s\"%s%s\n",
               info->kind == JOBQ_STEP_KIND_SLEEP ? "sleep" : "signal", name, *due ? " until " : "",
               due);
}

void jobq__steps_print(jobq__cli *cli, const jobq_info *job)
{
    printer p = {.cli = cli};

    visit_steps(&p, job, add_row);
    if (p.waiting.name)
        print_waiting(cli, &p.waiting);
    if (p.count == 0)
        return;
    puts("steps");
    jobq__table_end(&p.table);
}

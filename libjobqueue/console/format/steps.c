/* SPDX-License-Identifier: MIT */
#include "console/format/steps.h"

#include "console/format/print.h"
#include "console/format/table.h"
#include "util/str.h"

enum { MAX_VALUE_BYTES = 200 }; /* in the table; --json has the whole value */

static const char *id_of(jobq__cli *cli, const jobq_info *job)
{
    size_t n = 0;
    const char *id = jobq_info_text(job, JOBQ_INFO_ID, &n);

    return jobq__cli_format(cli, "%.*s", (int)n, id);
}

jobq_step_summary *jobq__steps_read_summary(jobq__cli *cli, const jobq_info *job)
{
    jobq_step_summary *summary = NULL;
    const int rc = jobq_queue_step_summary(cli->queue, id_of(cli, job), &summary);

    /* Not finding the job is no error, because a done job is usually deleted with its steps. Other
     * errors are printed, and the job is then shown without steps. */
    if (rc < 0 && rc != JOBQ_ENOTFOUND)
        jobq__cli_fail(cli);
    return summary;
}

/* Returns the step for which the job is waiting now, or NULL. Such a job is stored as delayed. */
static const jobq_step_info *find_waiting(const jobq_info *job, const jobq_step_summary *summary)
{
    const bool is_delayed = jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DELAYED;

    return is_delayed && summary->waiting ? &summary->waiting->info : NULL;
}

/* A wait for signals is shown by their names, such as "approved, rejected", not by the step's. */
static const char *awaited_name(const jobq_step_info *info)
{
    return info->signals ? info->signals : info->name;
}

/* Returns -1 if the step has not ended. */
static int64_t duration_ms(const jobq_step_info *info)
{
    if (info->ended_at_ms == 0)
        return -1;
    return info->ended_at_ms > info->started_at_ms ? info->ended_at_ms - info->started_at_ms : 0;
}

/* ---- JSON ------------------------------------------------------------------------------------ */

void jobq__steps_json(jobq__cli *cli, const jobq_info *job, const jobq_step_summary *summary)
{
    static const jobq_step_summary no_steps;
    const jobq_step_info *waiting;
    jobq__json *j = cli->json;

    if (!summary)
        summary = &no_steps;
    jobq__json_open(j, "steps", '[');
    for (size_t i = 0; i < summary->count; i++) {
        jobq__json_open(j, NULL, '{');
        jobq_step_entry_fields(&summary->steps[i], JOBQ__JSON_FIELDS(j));
        jobq__json_close(j, '}');
    }
    jobq__json_close(j, ']');
    jobq_step_summary_fields(summary, JOBQ__JSON_FIELDS(j));

    waiting = find_waiting(job, summary);
    if (!waiting) {
        jobq__json_null(j, "waiting_for");
        return;
    }
    jobq__json_open(j, "waiting_for", '{');
    jobq__json_string(j, "name", awaited_name(waiting));
    jobq__json_string(j, "kind", jobq_step_kind_name(waiting->kind));
    jobq__json_time(j, "due_at", waiting->due_at_ms);
    jobq__json_string(j, "flow_id", waiting->flow_id);
    jobq__json_close(j, '}');
}

/* ---- text ------------------------------------------------------------------------------------ */

/* Returns the RESULT cell: the step's error, its value as shortened JSON, or "" if it has none
 * yet. */
static const char *format_result(jobq__cli *cli, const jobq_step_info *info)
{
    const jobq_step *step = &info->step;
    const jobq_step_value value = step->value;
    /* A running step's value is its checkpoint. A signal that arrived before the job waited for it
     * also has the state RUNNING, but its value is the one that was sent. */
    const bool is_checkpoint =
        step->state == JOBQ_STEP_RUNNING && info->kind != JOBQ_STEP_KIND_SIGNAL;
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
    text = jobq__cli_format(cli, "%s%s%s", is_checkpoint ? "cursor " : "",
                            jobq__cli_sanitize_n(cli, json, shown), shown < n ? "..." : "");
    jobq_text_free(json);
    return text;
}

void jobq__steps_print_table(jobq__cli *cli, const jobq_step_summary *summary)
{
    jobq__table table;

    if (!summary || summary->count == 0)
        return;
    puts("steps");
    jobq__table_begin(&table, cli, "STEP", "KIND", "STATUS", "KEY", "STARTED", ">DURATION",
                      "RESULT", (char *)NULL);
    for (size_t i = 0; i < summary->count; i++) {
        const jobq_step_entry *entry = &summary->steps[i];
        const jobq_step_info *info = &entry->info;

        jobq__table_add(&table, jobq__cli_sanitize(cli, entry->title));
        jobq__table_add(&table, jobq_step_kind_name(info->kind));
        jobq__table_add(&table, jobq__cli_format(cli, "%s%s", entry->status,
                                                 info->has_pending_undo ? ", undo pending" : ""));
        jobq__table_add(&table, info->key);
        jobq__table_add(&table, jobq__cli_time(cli, info->started_at_ms));
        jobq__table_add(&table, jobq__cli_duration(cli, duration_ms(info)));
        jobq__table_add(&table, format_result(cli, info));
    }
    jobq__table_end(&table);
}

static void print_waiting(jobq__cli *cli, const jobq_step_info *info)
{
    const char *name = jobq__cli_sanitize(cli, awaited_name(info));
    const char *due = jobq__cli_time(cli, info->due_at_ms);

    if (info->kind == JOBQ_STEP_KIND_CALL)
        printf("waiting    for the child jobs of \"%s\" (%s)\n", name,
               jobq__cli_sanitize(cli, info->flow_id));
    else
        printf("waiting    for the %s \"%s\"%s%s\n",
               info->kind == JOBQ_STEP_KIND_SLEEP ? "sleep" : "signal", name, *due ? " until " : "",
               due);
}

static void print_running(jobq__cli *cli, const jobq_step_summary *summary)
{
    const jobq_step_entry *step = summary->running;
    const char *since = jobq__cli_time(cli, summary->running_since_ms);

    if (step)
        printf("running    the %s \"%s\" since %s\n",
               step->info.kind == JOBQ_STEP_KIND_UNDO ? "undo of" : "step",
               jobq__cli_sanitize(cli, step->title), since);
    else
        printf("running    no step is reported; the last one was stored at %s\n", since);
}

/* Prints `text`, followed by the steps that have not been undone yet. The summary counts all of
 * them, but has the titles of only the newest. */
static void print_undo_state(jobq__cli *cli, const jobq_step_summary *summary, jobq__style style,
                             const char *text)
{
    const bool color = cli->terminal.color_out;
    size_t i;

    printf("undo       %s%s", jobq__terminal_style(color, style), text);
    for (i = 0; summary->pending_titles[i]; i++)
        printf("%s\"%s\"", i ? ", " : "; these steps may still be in effect: ",
               jobq__cli_sanitize(cli, summary->pending_titles[i]));
    if (summary->pending_undos > i)
        printf(" and %zu more", summary->pending_undos - i);
    puts(jobq__terminal_style(color, JOBQ__STYLE_OFF));
}

/* Suggests a command, as in "`jobqueue retry ID` continues the job". */
static void print_remedy(jobq__cli *cli, const jobq_info *job, const char *command,
                         const char *effect)
{
    printf("           `%s %s %s` %s\n", cli->program, command,
           jobq__cli_sanitize(cli, id_of(cli, job)), effect);
}

static void print_undo(jobq__cli *cli, const jobq_info *job, const jobq_step_summary *summary)
{
    if (summary->undo_state == JOBQ_UNDO_STATE_UNDOING) {
        print_undo_state(cli, summary, JOBQ__STYLE_BOLD, "the job is being undone");
    } else if (summary->undo_state == JOBQ_UNDO_STATE_UNDONE) {
        print_undo_state(cli, summary, JOBQ__STYLE_BOLD, "the job was undone");
        print_remedy(cli, job, "retry", "begins again, with new keys for the undone steps");
    } else if (summary->undo_state == JOBQ_UNDO_STATE_FAILED) {
        print_undo_state(cli, summary, JOBQ__STYLE_RED, "an undo failed");
        print_remedy(cli, job, "retry", "continues the undoing");
    } else if (summary->pending_undos > 0 && jobq_info_number(job, JOBQ_INFO_STATE) == JOBQ_DEAD) {
        print_undo_state(cli, summary, JOBQ__STYLE_RED, "the job has not been undone");
        print_remedy(cli, job, "retry", "continues the job");
        print_remedy(cli, job, "cancel", "undoes it");
    }
}

void jobq__steps_print_status(jobq__cli *cli, const jobq_info *job,
                              const jobq_step_summary *summary)
{
    const jobq_step_info *waiting;

    if (!summary)
        return;
    print_undo(cli, job, summary);
    if (summary->running_since_ms > 0)
        print_running(cli, summary);
    waiting = find_waiting(job, summary);
    if (waiting)
        print_waiting(cli, waiting);
}

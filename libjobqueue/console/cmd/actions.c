/* SPDX-License-Identifier: MIT
 *
 * The cancel, retry, delete, move and reschedule commands. run_action asks for confirmation if
 * needed, lets the library apply the action, and prints totals such as "3 retried, 1 skipped".
 */
#include <jobqueue/sys/fields.h>
#include <jobqueue/sys/rerun.h>
#include <string.h>
#include <unistd.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "core/control/workers.h"
#include "driver/driver.h"
#include "util/str.h"

static const struct {
    const char *done, *in_progress;
    const char *question; /* begins the confirmation, as in "Permanently delete 3 jobs?" */
    const char *default_states;
} labels[] = {
    [JOBQ_ACTION_CANCEL] = {"cancelled", "cancelling", JOBQ__MEMBERS_WARNING "\nCancel",
                            "only waiting jobs are selected; add --state=any for running ones"},
    [JOBQ_ACTION_RETRY] =
        {"retried", "retrying", "Run",
         "only failed jobs are selected; use --reason=cancelled for cancelled ones"},
    [JOBQ_ACTION_DELETE] = {"deleted", "deleting", JOBQ__MEMBERS_WARNING "\nPermanently delete",
                            "only dead jobs are selected; add --state=any for the others"},
    [JOBQ_ACTION_MOVE] = {"moved", "moving", "Move",
                          "only waiting jobs are selected; use --state=dead for dead ones"},
    [JOBQ_ACTION_RESCHEDULE] = {"rescheduled", "rescheduling", /* it takes no filter */ NULL, NULL},
};

typedef struct {
    jobq__cli *cli;
    jobq_action action;
    jobq__progress progress;
    jobq_action_job first_jobs[JOBQ_REPORTED_JOBS];
    size_t first_count;
    int64_t requested; /* the affected jobs with JOBQ_JOB_REQUESTED */
    /* The retried jobs that keep their due time, and the earliest of those times: */
    int64_t not_due, first_due_at_ms;
} action_command;

/* ---- applying -------------------------------------------------------------------------------- */

static const char *copy_or_null(jobq__cli *cli, const char *text)
{
    return text ? jobq__cli_format(cli, "%s", text) : NULL;
}

static void count_kept_due_time(action_command *command, int64_t due_at_ms)
{
    if (command->not_due == 0 || due_at_ms < command->first_due_at_ms)
        command->first_due_at_ms = due_at_ms;
    command->not_due++;
}

static void record_job(void *user_data, const jobq_action_job *job)
{
    action_command *command = user_data;
    jobq__cli *cli = command->cli;

    command->requested += job->outcome == JOBQ_JOB_REQUESTED;
    if (!job->is_skipped && job->kept_due_at_ms)
        count_kept_due_time(command, job->kept_due_at_ms);
    if (job->is_skipped && command->action.ids)
        jobq__cli_error(cli, "%s", jobq__cli_sanitize(cli, job->reason));
    if (command->first_count < JOBQ_REPORTED_JOBS)
        command->first_jobs[command->first_count++] =
            (jobq_action_job){.id = copy_or_null(cli, job->id),
                              .name = copy_or_null(cli, job->name),
                              .queue = copy_or_null(cli, job->queue),
                              .state = copy_or_null(cli, job->state),
                              .outcome = job->outcome,
                              .is_skipped = job->is_skipped,
                              .reason = copy_or_null(cli, job->reason)};
}

static int show_progress(void *user_data, int64_t affected)
{
    action_command *command = user_data;

    return command->action.ids ? 0 : jobq__progress_show(&command->progress, affected);
}

static int apply(action_command *command, const char *label, int64_t expected)
{
    jobq__cli *cli = command->cli;
    int rc;

    command->first_count = 0;
    command->requested = 0;
    command->not_due = 0;
    command->progress = jobq__cli_progress(cli, label, expected);
    rc = jobq_queue_apply(cli->queue, &cli->parsed.filter, &command->action);
    jobq__progress_end(&command->progress);
    if (rc < 0 && rc != JOBQ_EINCOMPLETE)
        return jobq__cli_fail(cli);
    /* If the jobs were counted first, the note has preceded the confirmation. */
    if (command->action.kind == JOBQ_ACTION_DELETE && command->action.affected && expected == 0)
        jobq__cli_warn_if_standalone(cli);
    return 0;
}

/* Without --state, retry and delete select dead jobs, and the other commands waiting ones. */
static bool selects_only_dead(const jobq_action *action, const jobq_filter *filter)
{
    if (filter->state)
        return strcmp(filter->state, "dead") == 0;
    return action->kind == JOBQ_ACTION_RETRY || action->kind == JOBQ_ACTION_DELETE;
}

/* On a terminal, counts the jobs of a filter with a dry run, for the confirmation and the progress
 * bar. Actions on dead jobs need no confirmation. Without a terminal nobody can confirm, so a
 * deletion needs --force, and other actions simply proceed. */
static int count_and_confirm(action_command *command)
{
    jobq__cli *cli = command->cli;
    jobq_action *action = &command->action;
    const bool needs_confirmation =
        !cli->parsed.force && !selects_only_dead(action, &cli->parsed.filter);
    int code = 0;

    if (needs_confirmation && action->kind == JOBQ_ACTION_DELETE)
        code = jobq__cli_require_force_or_terminal(cli, "delete --state removes jobs");
    if (code || !cli->terminal.tty_err)
        return code;

    action->dry_run = true;
    code = apply(command, "counting", 0);
    action->dry_run = false;
    if (code || !needs_confirmation || action->affected == 0 || isatty(STDIN_FILENO) != 1 ||
        jobq__cli_confirm("%s %lld job%s?", labels[action->kind].question,
                          (long long)action->affected, jobq__plural(action->affected)))
        return code;
    jobq__cli_notice(cli, "nothing was %s", labels[action->kind].done);
    return JOBQ__EXIT_FAILED;
}

/* ---- reporting ------------------------------------------------------------------------------- */

static void print_first_jobs(const action_command *command)
{
    jobq__cli *cli = command->cli;
    const int64_t others =
        command->action.affected + command->action.skipped - (int64_t)command->first_count;
    jobq__table table;

    jobq__table_begin(&table, cli, "ID", "NAME", "QUEUE", "STATE", "WOULD BE", (char *)NULL);
    for (size_t i = 0; i < command->first_count; i++) {
        const jobq_action_job *job = &command->first_jobs[i];
        const bool is_running = job->state && strcmp(job->state, "reserved") == 0;

        jobq__table_add(&table, jobq__cli_sanitize(cli, job->id));
        jobq__table_add(&table, jobq__cli_sanitize(cli, jobq_display_name(job->name)));
        jobq__table_add(&table, jobq__cli_sanitize(cli, job->queue));
        jobq__table_add(&table, is_running ? "running" : jobq__cli_sanitize(cli, job->state));
        jobq__table_add(&table, job->is_skipped ? "skipped" : labels[command->action.kind].done);
    }
    jobq__table_end(&table);
    if (others > 0)
        printf("and %lld more\n", (long long)others);
}

/* Without --state, "jobs" lists more than an action selects. That would be a surprise if nothing
 * was found, or if the user meant to delete a customer's jobs. */
static void note_default_states(const action_command *command)
{
    const jobq_filter *filter = &command->cli->parsed.filter;
    const jobq_action *action = &command->action;
    const bool selects_by_content =
        filter->name || filter->tag || filter->arg || filter->group || filter->search;

    if (selects_by_content && !filter->state && !filter->reason &&
        (action->affected + action->skipped == 0 || action->kind == JOBQ_ACTION_DELETE))
        jobq__cli_notice(command->cli, "%s", labels[action->kind].default_states);
}

static bool ends_jobs(const jobq_action *action)
{
    return action->kind == JOBQ_ACTION_CANCEL || action->kind == JOBQ_ACTION_DELETE;
}

static void note_hidden_arguments(const action_command *command)
{
    jobq__cli *cli = command->cli;
    const jobq_filter *filter = &cli->parsed.filter;

    if (ends_jobs(&command->action) && (filter->arg || filter->search) &&
        jobq__cli_prints_text(cli))
        jobq__cli_notice(cli, "encrypted jobs and hidden arguments are selected only by --tag");
    if (command->action.kind == JOBQ_ACTION_DELETE && filter->state &&
        (strcmp(filter->state, "any") == 0 || strcmp(filter->state, "done") == 0))
        jobq__note_history_filter(cli, filter);
}

/* If the store cannot tell, it may have some. */
static bool may_have_flows(jobq_queue *queue)
{
    char **names = NULL;
    size_t count = 0;
    const int rc = jobq_queue_names_using(queue, JOBQ_USES_FLOWS, &names, &count);

    jobq_names_free(names, count);
    return rc < 0 || count > 0;
}

/* This also applies if nothing matches: the jobs that the user means may all be such members. */
static void note_unstarted_members(const action_command *command)
{
    const jobq_action *action = &command->action;

    if (ends_jobs(action) && !action->ids &&
        !selects_only_dead(action, &command->cli->parsed.filter) &&
        may_have_flows(command->cli->queue))
        jobq__cli_notice(command->cli,
                         "if you use flows: a filter does not reach their members and callbacks "
                         "that are in no queue yet, and removing a member can start the callbacks; "
                         "cancel the flow first to stop all but its finally callback");
}

static void print_report(const action_command *command)
{
    const jobq_action *action = &command->action;
    const char *tense = action->dry_run ? "would be " : "";

    if (action->dry_run && command->first_count > 0)
        print_first_jobs(command);
    printf("%lld %s%s", (long long)action->affected, tense, labels[action->kind].done);
    if (command->requested)
        printf(" (a worker must still stop or undo %lld)", (long long)command->requested);
    if (command->not_due)
        printf(" (%lld not due until %s%s)", (long long)command->not_due,
               jobq__cli_time(command->cli, command->first_due_at_ms),
               command->not_due > 1 ? " or later" : "");
    if (action->children || action->skipped_children)
        printf(" (%lld child job%s took the priority, %lld refused it)",
               (long long)action->children, jobq__plural(action->children),
               (long long)action->skipped_children);
    if (action->skipped)
        printf(", %lld %sskipped", (long long)action->skipped, tense);
    if (action->skipped && !action->ids) { /* each id has had its own error */
        fputs(": ", stdout);
        jobq__cli_print_hint(command->cli, stdout,
                             jobq__cli_sanitize(command->cli, action->skip_reason));
    } else {
        putchar('\n');
    }
}

static void write_json_report(const action_command *command)
{
    const jobq_action *action = &command->action;
    jobq__json *json = command->cli->json;

    jobq__json_int(json, labels[action->kind].done, action->affected);
    jobq__json_int(json, "skipped", action->skipped);
    if (action->skipped)
        jobq__json_string(json, "skip_reason", action->skip_reason);
    if (action->kind == JOBQ_ACTION_RESCHEDULE) {
        jobq__json_int(json, "children", action->children);
        jobq__json_int(json, "skipped_children", action->skipped_children);
    }
    jobq__json_bool(json, "dry_run", action->dry_run);
    jobq__json_open(json, "jobs", '[');
    for (size_t i = 0; i < command->first_count; i++) {
        jobq__json_open(json, NULL, '{');
        jobq_action_job_fields(&command->first_jobs[i], JOBQ__JSON_FIELDS(json));
        jobq__json_close(json, '}');
    }
    jobq__json_close(json, ']');
}

/* Warns if the moved jobs will not run. The move has succeeded, so errors are ignored here. */
static void warn_if_target_idle(jobq__cli *cli, const char *to)
{
    int64_t stats[JOBQ_STATS];
    jobq_workers *workers;

    if (jobq_queue_stats(cli->queue, to, strlen(to), stats) < 0 ||
        jobq_queue_workers(cli->queue, &workers) < 0)
        return;
    if (stats[JOBQ_STAT_PAUSED])
        jobq__cli_notice(cli, "queue \"%s\" is paused", to);
    if (!jobq__is_served(workers, jobq__slice_text(to)))
        jobq__cli_notice(cli, "no worker is known to serve queue \"%s\"", to);
    jobq_workers_free(workers);
}

static int report(const action_command *command)
{
    jobq__cli *cli = command->cli;
    const jobq_action *action = &command->action;

    note_hidden_arguments(command);
    note_default_states(command);
    note_unstarted_members(command);
    if (action->to && action->affected)
        warn_if_target_idle(cli, action->to);
    if (jobq__cli_prints_text(cli))
        print_report(command);
    write_json_report(command);
    return action->skipped || cli->store_missing ? JOBQ__EXIT_FAILED : JOBQ__EXIT_OK;
}

void jobq__cli_warn_if_standalone(jobq__cli *cli)
{
    const jobq_console *binding = &cli->binding;
    const char *remedy = binding->load
                             ? jobq__cli_format(cli, "delete with --%s", binding->source_option)
                             : "run it inside the application";

    if (!binding->ready_worker && jobq__cli_prints_text(cli))
        jobq__cli_notice(cli,
                         "like queue:clear, this changes only the store; %s to update a "
                         "framework's failed jobs, results and unique locks too",
                         remedy);
}

/* ---- the commands ---------------------------------------------------------------------------- */

/* Loads the application that --bootstrap or --app names. jobq__cli_open then uses its queue handle,
 * which may have a deletion listener. */
static int load_application(jobq__cli *cli)
{
    jobq_console *binding = &cli->binding;
    int code;

    if (cli->parsed.dsn)
        return jobq__cli_usage(cli, "--dsn cannot be used with --%s", binding->source_option);
    code = binding->load(binding->user_data, cli->parsed.source, NULL, &binding->ready_worker);
    return code < 0 ? JOBQ__EXIT_FAILED : code; /* the binding reports its own error */
}

static int run_action(jobq__cli *cli, jobq_action_kind kind)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const jobq_edit edit = {.assignments = parsed->assignments.items,
                            .assignment_count = parsed->assignments.count};
    action_command command = {
        .cli = cli,
        .action = {.kind = kind,
                   .ids = parsed->args.count ? parsed->args.items : NULL,
                   .id_count = parsed->args.count,
                   .step = parsed->step,
                   .edit = edit.assignment_count ? &edit : NULL,
                   .to = parsed->to,
                   .has_priority = parsed->priority >= 0,
                   .priority = parsed->priority,
                   .has_delay = parsed->delay_ms >= 0,
                   .delay_ms = parsed->delay_ms,
                   .at_ms = parsed->at_ms,
                   /* To the library, --older-than=0 looks like an empty filter. */
                   .all = parsed->all || parsed->has_filter,
                   .dry_run = parsed->dry_run,
                   .fresh = parsed->fresh,
                   .without_undo = parsed->without_undo,
                   .begin_again = parsed->begin_again,
                   .hard = parsed->hard,
                   .progress = show_progress,
                   .on_job = record_job,
                   .user_data = &command}};
    const jobq_action *action = &command.action;
    int code = parsed->source ? load_application(cli) : 0;

    code = code ? code : jobq__cli_open(cli);
    if (code == 0 && !action->ids && !action->dry_run)
        code = count_and_confirm(&command);
    if (code == 0)
        code = apply(&command, labels[kind].in_progress, /* expected */ action->affected);
    return code ? code : report(&command);
}

/* "retry" selects dead jobs. After a bad deployment, many failed jobs still have tries left, so the
 * user is told how to run those too. */
static void print_retrying_hint(jobq__cli *cli)
{
    jobq_action count = {
        .kind = JOBQ_ACTION_RETRY, .all = true, .dry_run = true, .budget_ms = 1000};
    jobq_filter filter = cli->parsed.filter;

    filter.state = "retrying";
    jobq_queue_apply(cli->queue, &filter, &count);
    if (count.affected > 0)
        jobq__cli_notice(cli,
                         "matching jobs wait for their next try; --state=retrying runs them now");
}

/* "retry all" is "retry --all". */
int jobq__cmd_retry(jobq__cli *cli)
{
    jobq__cli_args *parsed = &cli->parsed;
    int code;

    if (parsed->args.count == 1 && strcmp(parsed->args.items[0], "all") == 0) {
        parsed->all = true;
        parsed->args.count = 0;
    }
    code = run_action(cli, JOBQ_ACTION_RETRY);
    if (code == JOBQ__EXIT_USAGE || !cli->queue) /* the store was not searched */
        return code;

    if (code == 0 && parsed->assignments.count > 0)
        jobq__cli_warn_about_edit(cli, parsed->args.items[0]);
    if (parsed->has_filter && !parsed->filter.state && jobq__cli_prints_text(cli))
        print_retrying_hint(cli);
    return code;
}

int jobq__cmd_delete(jobq__cli *cli)
{
    return run_action(cli, JOBQ_ACTION_DELETE);
}

int jobq__cmd_move(jobq__cli *cli)
{
    if (!cli->parsed.to)
        return jobq__cli_usage(cli, "move needs --to=QUEUE");
    return run_action(cli, JOBQ_ACTION_MOVE);
}

int jobq__cmd_reschedule(jobq__cli *cli)
{
    return run_action(cli, JOBQ_ACTION_RESCHEDULE);
}

int jobq__cmd_cancel(jobq__cli *cli)
{
    return run_action(cli, JOBQ_ACTION_CANCEL);
}

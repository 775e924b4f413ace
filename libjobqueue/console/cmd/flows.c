/* SPDX-License-Identifier: MIT
 *
 * The flows command, and what "jobs", "show" and "wait" do with the id of a flow.
 */
#include "console/cmd/flows.h"

#include <inttypes.h>
#include <jobqueue/sys/array.h>
#include <string.h>

#include "console/commands.h"
#include "console/format/print.h"
#include "console/format/status.h"
#include "console/format/table.h"
#include "util/str.h"

enum { FLOWS_PER_READ = 200 };

/* ---- flows ----------------------------------------------------------------------------------- */

static void print_flows(jobq__cli *cli, const jobq_flow_status *list, size_t count)
{
    jobq__table t;

    jobq__table_begin(&t, cli, "ID", "KIND", "STATE", ">PENDING", ">DONE", ">FAILED", ">SKIPPED",
                      "CREATED", "QUEUE", "NAME", (char *)NULL);
    for (const jobq_flow_status *flow = list; flow < list + count; flow++) {
        jobq__table_add(&t, jobq__cli_sanitize(cli, flow->id));
        jobq__table_add(&t, jobq_flow_kind_name(flow->kind));
        jobq__table_add(&t, jobq_flow_state_name(flow->state));
        jobq__table_add_int(&t, flow->pending);
        jobq__table_add_int(&t, flow->done);
        jobq__table_add_int(&t, flow->failed);
        jobq__table_add_int(&t, flow->skipped);
        jobq__table_add(&t, jobq__cli_time(cli, flow->created_at_ms));
        jobq__table_add(&t, jobq__cli_sanitize(cli, flow->queue));
        jobq__table_add(&t, jobq__cli_sanitize(cli, jobq_display_name(flow->name)));
    }
    jobq__table_end(&t);
}

static void write_flows_json(jobq__cli *cli, const jobq_flow_status *list, size_t count,
                             const char *next)
{
    jobq__json_open(cli->json, "flows", '[');
    for (size_t i = 0; i < count; i++) {
        jobq__json_open(cli->json, NULL, '{');
        jobq_flow_fields(&list[i], JOBQ__JSON_FIELDS(cli->json));
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
    jobq__json_string(cli->json, "next", next);
}

/* Fills `list` with up to `limit` flows, without those of single child jobs. Returns their number
 * or an error code. `page` has room for FLOWS_PER_READ flows. */
static int read_flows(jobq__cli *cli, jobq_flow_status *page, jobq_flow_status *list, size_t limit)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const char *queue_name = parsed->args.count ? parsed->args.items[0] : NULL;
    char last_id[JOBQ_FLOW_ID_SIZE];
    size_t count = 0;

    for (const char *after = parsed->after;; after = last_id) {
        const int read = jobq_queue_flows(cli->queue, queue_name, after, FLOWS_PER_READ, page);

        if (read < 0)
            return read;
        for (int i = 0; i < read && count < limit; i++)
            if (!page[i].is_single_child_job)
                list[count++] = page[i];
        if (count == limit || read < FLOWS_PER_READ)
            return (int)count;
        memcpy(last_id, page[read - 1].id, sizeof(last_id));
    }
}

int jobq__cmd_flows(jobq__cli *cli)
{
    const size_t limit = (size_t)cli->parsed.limit;
    jobq_flow_status *list = jobq__arena_alloc(&cli->arena, limit * sizeof(*list));
    jobq_flow_status *page = jobq__arena_alloc(&cli->arena, FLOWS_PER_READ * sizeof(*page));
    const char *next;
    int count;
    const int code = jobq__cli_open(cli);

    if (code)
        return code;
    if (!list || !page)
        return jobq__cli_out_of_memory(cli);

    count = read_flows(cli, page, list, limit);
    if (count < 0)
        return jobq__cli_fail(cli);
    next = (size_t)count == limit ? list[count - 1].id : NULL;
    write_flows_json(cli, list, (size_t)count, next);
    if (!jobq__cli_prints_text(cli))
        return JOBQ__EXIT_OK;
    if (count > 0)
        print_flows(cli, list, (size_t)count);
    else
        jobq__cli_notice(cli, "no flows");
    if (next)
        jobq__cli_notice(cli, "for the next page, use --after=%s", jobq__cli_quote(cli, next));
    return JOBQ__EXIT_OK;
}

/* ---- jobs ------------------------------------------------------------------------------------ */

static void print_members(jobq__cli *cli, const jobq_flow_members *members)
{
    const jobq_flow_member *member;
    jobq__table t;

    jobq__table_begin(&t, cli, "KEY", "STATE", "ID", "QUEUE", "NAME", "ERROR", (char *)NULL);
    for (size_t i = 0; (member = jobq_flow_members_get(members, i)) != NULL; i++) {
        const char *const cells[] = {
            member->key,   jobq__state_label(member->state), member->job_id,
            member->queue, jobq_display_name(member->name),  member->error};

        for (size_t k = 0; k < JOBQ_ARRAY_LENGTH(cells); k++)
            jobq__table_add(&t, cells[k] ? jobq__cli_sanitize(cli, cells[k]) : "-");
    }
    jobq__table_end(&t);
}

static void write_members_json(jobq__cli *cli, const jobq_flow_members *members, const char *next)
{
    const jobq_flow_member *member;

    jobq__json_open(cli->json, "members", '[');
    for (size_t i = 0; (member = jobq_flow_members_get(members, i)) != NULL; i++) {
        jobq__json_open(cli->json, NULL, '{');
        jobq_flow_member_fields(member, JOBQ__JSON_FIELDS(cli->json));
        jobq__json_close(cli->json, '}');
    }
    jobq__json_close(cli->json, ']');
    jobq__json_string(cli->json, "next", next);
}

/* Returns the value of --after for the next page, which is the position of this page's last member.
 * Returns NULL if this page is not full, and is therefore the last. */
static const char *format_next_cursor(const jobq_flow_members *members, size_t page_size,
                                      char *buffer, size_t buffer_size)
{
    const jobq_flow_member *last = jobq_flow_members_get(members, page_size - 1);

    if (!last)
        return NULL;
    jobq__format(buffer, buffer_size, "%" PRId64, last->position);
    return buffer;
}

/* Prints a page of members. Like grep, the command fails if it has found nothing. */
static int print_page(jobq__cli *cli, const jobq_flow_members *members)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const bool is_empty = jobq_flow_members_get(members, 0) == NULL;
    const bool is_filtered = parsed->filter.state || parsed->after;
    char buffer[24];
    const char *next = format_next_cursor(members, (size_t)parsed->limit, buffer, sizeof(buffer));

    write_members_json(cli, members, next);
    if (jobq__cli_prints_text(cli)) {
        if (is_empty)
            jobq__cli_notice(cli, "no members%s", is_filtered ? " match" : "");
        else
            print_members(cli, members);
        if (next)
            jobq__cli_notice(cli, "for the next page, use --after=%s", jobq__cli_quote(cli, next));
    }
    return is_empty ? JOBQ__EXIT_FAILED : JOBQ__EXIT_OK;
}

int jobq__flow_list_members(jobq__cli *cli)
{
    const jobq__cli_args *parsed = &cli->parsed;
    const size_t limit = (size_t)parsed->limit;
    jobq_flow_members *members;
    int64_t after = -1; /* positions start at 0 */
    const char *id;
    int code, rc;

    if (parsed->has_filter) /* any filter other than --state */
        return jobq__cli_usage(cli, "the members of a flow can be filtered only by --state");
    if (parsed->after && !jobq__str_int(parsed->after, strlen(parsed->after), &after))
        return jobq__cli_usage(cli, "--after must be the position of a member, got \"%s\"",
                               jobq__cli_sanitize(cli, parsed->after));
    code = jobq__cli_open(cli);
    if (code)
        return code;

    id = parsed->args.items[0];
    rc = jobq_queue_flow_members(cli->queue, id, strlen(id), parsed->filter.state, after, limit,
                                 &members);
    if (rc < 0) {
        code = jobq__cli_fail(cli);
        /* JOBQ_EPAYLOAD normally gets the exit code for invalid input. Here it means that a stored
         * record is damaged, which is not the user's mistake. */
        return rc == JOBQ_EPAYLOAD ? JOBQ__EXIT_FAILED : code;
    }
    code = print_page(cli, members);
    jobq_flow_members_free(members);
    return code;
}

/* ---- show, wait ------------------------------------------------------------------------------ */

static void print_failure(jobq__cli *cli, const jobq_flow_status *flow)
{
    printf("%-10s %s", "failed job", jobq__cli_sanitize(cli, flow->failed_job_id));
    printf(" (member %s", jobq__cli_sanitize(cli, flow->failed_key));
    if (flow->failed_name[0])
        printf(", %s", jobq__cli_sanitize(cli, jobq_display_name(flow->failed_name)));
    printf(")\n%-10s %s\n", "error", jobq__cli_sanitize(cli, flow->failed_error));
}

static void print_status(jobq__cli *cli, const jobq_flow_status *flow)
{
    jobq_flow_fields(flow, JOBQ__JSON_FIELDS(cli->json));
    if (!jobq__cli_prints_text(cli))
        return;
    printf("%-10s %s\n", "id", jobq__cli_sanitize(cli, flow->id));
    printf("%-10s %s\n", "kind", jobq_flow_kind_name(flow->kind));
    printf("%-10s %s\n", "name", jobq__cli_sanitize(cli, jobq_display_name(flow->name)));
    printf("%-10s %s\n", "queue", jobq__cli_sanitize(cli, flow->queue));
    printf("%-10s %s\n", "state", jobq_flow_state_name(flow->state));
    printf("%-10s %" PRId64 " (%" PRId64 " pending, %" PRId64 " done, %" PRId64 " failed, %" PRId64
           " skipped)\n",
           "members", flow->total, flow->pending, flow->done, flow->failed, flow->skipped);
    /* Unlike `failed`, the number includes the flow's callback jobs, and leaves out cancelled and
     * deleted members. */
    if (flow->dead > 0)
        printf("%-10s %" PRId64 "\n", "dead jobs", flow->dead);
    if (flow->failed_job_id[0])
        print_failure(cli, flow);
    printf("%-10s %s\n", "created", jobq__cli_time(cli, flow->created_at_ms));
    if (flow->finished_at_ms > 0)
        printf("%-10s %s\n", "finished", jobq__cli_time(cli, flow->finished_at_ms));
}

int jobq__flow_show(jobq__cli *cli, const char *id)
{
    jobq_flow_status status;

    if (cli->parsed.raw)
        return jobq__cli_usage(cli, "--raw needs the id of a job, not that of a flow");
    if (jobq_queue_find_flow(cli->queue, id, strlen(id), &status) < 0)
        return jobq__cli_fail(cli);
    print_status(cli, &status);
    return JOBQ__EXIT_OK;
}

int jobq__flow_wait(jobq__cli *cli, const char *id, int64_t timeout_ms)
{
    jobq_flow_status status;
    const int rc = jobq_queue_wait_flow(cli->queue, id, strlen(id), timeout_ms, &status);
    const int code = rc < 0 ? jobq__cli_fail(cli) : JOBQ__EXIT_OK;

    /* JOBQ_EDEAD means that the flow has ended without success. It has a status then, too. */
    if (rc == 0 || rc == JOBQ_EDEAD)
        print_status(cli, &status);
    return code;
}

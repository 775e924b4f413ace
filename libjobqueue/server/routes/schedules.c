/* SPDX-License-Identifier: MIT
 *
 * Lists, pauses, resumes and runs schedules.
 *
 * The store keeps schedules by queue, so the list visits the queues in turn until its deadline. The
 * cursor for the next request is "QUEUE,N": the first N schedules of QUEUE were listed.
 */
#include <jobqueue/schedule.h>

#include <stdlib.h>
#include <string.h>

#include "server/routes/api.h"

enum { SHOWN_RUNS = 5, QUEUE_NAME_SIZE = 129 };

typedef struct {
    char queue[QUEUE_NAME_SIZE];
    size_t listed; /* how many schedules of `queue` this and earlier replies have listed */
    int room;      /* how many more schedules fit into the reply */
    bool has_more; /* the reply is full or the deadline has passed, and schedules may remain */
} list_position;

static void move_to_start_of_queue(list_position *position, const char *name)
{
    snprintf(position->queue, sizeof(position->queue), "%s", name);
    position->listed = 0;
}

/* Computes the times of the runs that follow the next one, and returns their number. Returns 0 on
 * failure, as when this host does not know the time zone. It avoids jobq_queue_next_runs, which
 * would read each schedule from the store again. */
static int preview_later_runs(const jobq_schedule_info *schedule, int64_t *runs_out)
{
    jobq_conf *timing = jobq_conf_new(JOBQ_SCOPE_SCHEDULE, JOBQ_STYLE_SNAKE);
    const char *cron = schedule->cron, *zone = schedule->timezone;
    int rc;

    if (!timing)
        return 0;
    rc = cron ? jobq_conf_set(timing, "cron", cron, strlen(cron))
              : jobq_conf_set_double(timing, "every", (double)schedule->every_ms / 1000);
    if (rc == 0 && zone)
        rc = jobq_conf_set(timing, "timezone", zone, strlen(zone));
    if (rc == 0)
        rc = jobq_schedule_preview(timing, schedule->next_run_at_ms, SHOWN_RUNS - 1, runs_out);
    jobq_conf_free(timing);
    return rc < 0 ? 0 : rc;
}

static void write_schedule(jobq__json *json, const jobq_schedule_info *schedule)
{
    int64_t runs[SHOWN_RUNS] = {schedule->next_run_at_ms};
    const int count = runs[0] > 0 ? 1 + preview_later_runs(schedule, runs + 1) : 0;

    jobq__json_open(json, NULL, '{');
    jobq_schedule_fields(schedule, JOBQ__JSON_FIELDS(json));
    jobq__json_open(json, "next_runs", '[');
    for (int i = 0; i < count; i++)
        jobq__json_time(json, NULL, runs[i]);
    jobq__json_close(json, ']');
    jobq__json_close(json, '}');
}

static int write_schedules_of_queue(jobq__request *request, const char *name,
                                    list_position *position)
{
    jobq_schedules *schedules;
    const int rc = jobq_queue_schedules(request->queue, name, strlen(name), &schedules);

    if (rc < 0)
        return rc;
    if (strcmp(position->queue, name) != 0)
        move_to_start_of_queue(position, name);

    while (position->room > 0 && jobq_schedules_at(schedules, position->listed)) {
        write_schedule(request->json, jobq_schedules_at(schedules, position->listed));
        position->listed++;
        position->room--;
    }
    position->has_more = jobq_schedules_at(schedules, position->listed) != NULL;
    jobq_schedules_free(schedules);
    return 0;
}

/* Writes the schedules from `position` on, in the order of the queues' names, until the reply is
 * full or time runs out. It leaves `position` where the next request must continue. */
static int write_all_schedules(jobq__request *request, list_position *position)
{
    const int64_t deadline_ms = jobq__api_deadline();
    char **names;
    size_t count;
    int rc = jobq_queue_names_using(request->queue, JOBQ_USES_SCHEDULES, &names, &count);

    if (rc < 0)
        return rc;

    for (size_t i = 0; i < count && !position->has_more; i++) {
        if (strcmp(names[i], position->queue) < 0)
            continue;
        rc = write_schedules_of_queue(request, names[i], position);
        if (rc < 0)
            break;
        if (!position->has_more && i + 1 < count && jobq__api_is_past(deadline_ms)) {
            move_to_start_of_queue(position, names[i + 1]);
            position->has_more = true;
        }
    }
    jobq_names_free(names, count);
    return rc;
}

static bool parse_position(const char *text, list_position *position)
{
    const char *comma = strchr(text, ',');
    char *end;

    if (!comma || comma - text >= QUEUE_NAME_SIZE || comma[1] < '0' || comma[1] > '9')
        return false;
    snprintf(position->queue, sizeof(position->queue), "%.*s", (int)(comma - text), text);
    position->listed = strtoul(comma + 1, &end, 10);
    return *end == '\0';
}

static int list_schedules(jobq__request *request)
{
    const char *name = jobq__request_string(request, "queue");
    const char *after = jobq__request_string(request, "after");
    list_position position = {.room = jobq__api_limit(request)};
    char next[QUEUE_NAME_SIZE + 24]; /* with room for ",N" */
    int rc;

    if (position.room < 0)
        return position.room;
    if (after && !parse_position(after, &position))
        return jobq__api_fail_bad_cursor(request);
    jobq__json_open(request->json, "schedules", '[');
    rc = name ? write_schedules_of_queue(request, name, &position)
              : write_all_schedules(request, &position);
    jobq__json_close(request->json, ']');
    snprintf(next, sizeof(next), "%s,%zu", position.queue, position.listed);
    jobq__json_string(request->json, "next", position.has_more ? next : NULL);
    return rc;
}

static int pause_schedule(jobq__request *request)
{
    const char *name = request->path_parameter;

    return jobq__api_reply_ok(request,
                              jobq_queue_pause_schedule(request->queue, name, strlen(name)));
}

static int resume_schedule(jobq__request *request)
{
    const char *name = request->path_parameter;

    return jobq__api_reply_ok(request,
                              jobq_queue_resume_schedule(request->queue, name, strlen(name)));
}

/* If an existing job prevents the push (overlap=skip or a unique key), the reply has its id and
 * `pushed: false`. */
static int run_schedule(jobq__request *request)
{
    const char *name = request->path_parameter;
    char id[JOBQ_ID_SIZE];
    const int rc = jobq_queue_run_schedule_once(request->queue, name, strlen(name),
                                                jobq__request_string(request, "key"), id);

    if (rc < 0)
        return rc;
    jobq__json_string(request->json, "id", id);
    jobq__json_bool(request->json, "pushed", rc == JOBQ_PUSH_STORED);
    return 0;
}

const jobq__route jobq__api_schedule_routes[] = {
    {"GET", "/api/schedules", .handle = list_schedules},
    {"POST", "/api/schedules/{name}/pause", .handle = pause_schedule},
    {"POST", "/api/schedules/{name}/resume", .handle = resume_schedule},
    {"POST", "/api/schedules/{name}/run", .handle = run_schedule, .parameters = "key"},
    {0},
};

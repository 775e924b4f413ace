/* SPDX-License-Identifier: MIT
 *
 * Named pools (jobq_pools_start) and --reload (jobq_pools_watch) need a supervisor from the start.
 *
 * All processes have the same command line, and so reach the same call. It returns
 * JOBQ_POOLS_SELECTED for "run the worker here", or JOBQ_POOLS_ENDED for "exit". With the pools
 * "mail" and "video":
 *
 *     process                  recognized by                     jobq_pools_start returns
 *     started by the user      jobq__channel_open() is NULL      ENDED, once both pools have exited
 *       worker for "mail"      jobq__channel_open() is "mail"    SELECTED, index 0
 *       worker for "video"     jobq__channel_open() is "video"   SELECTED, index 1
 *         its spawned child    jobq_worker_is_spawned()          SELECTED, index 1
 *
 * A child is "spawned" with preload=false: instead of only being forked, it too executes the
 * command line.
 */
#include "worker/supervisor/pools.h"

#include <stdlib.h>
#include <string.h>

#include "config/settings.h"
#include "config/validate.h"
#include "util/alloc.h"
#include "util/error.h"
#include "util/os/launch.h"
#include "util/str.h"
#include "worker/application/options.h"
#include "worker/supervisor/supervisor.h"

enum { LIST_SIZE = JOBQ__POOLS_MAX * JOBQ__POOL_NAME_SIZE };

/* Tells the children of a pool with preload=false which pool they belong to. */
static const char pool_variable[] = "JOBQUEUE_POOL";
static bool runs_named_pool;
static bool is_reload_mode;

static int check_name(const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:-";
    const size_t n = strlen(name);

    if (n > 0 && n < JOBQ__POOL_NAME_SIZE && strspn(name, allowed) == n)
        return 0;
    return jobq__error_invalid(
        "name", "a pool's name must be 1 to %d characters of A-Z a-z 0-9 _ . : -, got \"%.80s\"",
        JOBQ__POOL_NAME_SIZE - 1, name);
}

static size_t count_distinct(const char *const *names, size_t count)
{
    size_t distinct = 0;

    for (size_t i = 0; i < count; i++) {
        size_t first_occurrence = 0;

        while (strcmp(names[first_occurrence], names[i]) != 0)
            first_occurrence++;
        if (first_occurrence == i)
            distinct++;
    }
    return distinct;
}

int jobq_pool_check(const char *name, const char *const *queues, size_t count,
                    const jobq_conf *conf)
{
    int rc;

    jobq__error_clear();
    rc = check_name(name);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count; i++) {
        rc = jobq__check_queue(queues[i], strlen(queues[i]));
        if (rc < 0)
            return rc;
    }
    if (conf->s.processes == 0)
        return jobq__error_invalid("processes",
                                   "option \"processes\" must be at least 1 in a pool, got \"0\"");
    /* Without queues, a pool serves the default queue. */
    return jobq__worker_check_options(conf, count ? count_distinct(queues, count) : 1);
}

/* Tells the supervisor which pools are configured now. The supervisor never reloads the
 * application, so only a restarted process can see that a deployment has added or removed a pool.
 *
 * Returns JOBQ_POOLS_SELECTED if `assigned_pool` still exists. If it was removed, this process has
 * nothing to run, and gets JOBQ_POOLS_ENDED with exit code 0. */
static int report_pools_and_check_assigned(const char *name_list, const char *assigned_pool,
                                           int *exit_code_out)
{
    const int rc = jobq__channel_send("pools", name_list, strlen(name_list));

    *exit_code_out = 0;
    if (rc < 0)
        return rc;
    return jobq__str_list_contains(name_list, assigned_pool, strlen(assigned_pool))
               ? JOBQ_POOLS_SELECTED
               : JOBQ_POOLS_ENDED;
}

/* Acts as the supervisor until all pools have exited. Returns JOBQ_POOLS_ENDED or an error code. */
static int supervise(const char *name_list, int *exit_code_out)
{
    const int rc = jobq__supervisor_run(name_list, /* files */ NULL, exit_code_out);

    return rc < 0 ? rc : JOBQ_POOLS_ENDED;
}

/* Validates the names and joins them with spaces. */
static int join_names(const char *const *names, size_t count, char name_list[LIST_SIZE])
{
    int n = 0;

    if (count == 0 || count > JOBQ__POOLS_MAX)
        return jobq__error_invalid("pools", "there must be 1 to %d pools, got %zu", JOBQ__POOLS_MAX,
                                   count);
    for (size_t i = 0; i < count; i++) {
        const int rc = check_name(names[i]);

        if (rc < 0)
            return rc;
        n += jobq__format(name_list + n, (size_t)(LIST_SIZE - n), "%s%s", i ? " " : "", names[i]);
    }
    return 0;
}

/* Makes `pool` the pool of this process and of its children. Returns JOBQ_POOLS_SELECTED and its
 * index in `names`, or an error code. */
static int select_pool(const char *const *names, size_t count, const char *pool, int *index_out)
{
    for (size_t i = 0; pool && i < count; i++) {
        if (strcmp(names[i], pool) != 0)
            continue;
        *index_out = (int)i;
        runs_named_pool = true;
        return setenv(pool_variable, names[i], 1) == 0 ? JOBQ_POOLS_SELECTED : jobq__error_nomem();
    }
    return jobq__error_set(JOBQ_EUNSUPPORTED, "the child's worker is not one of the pools that "
                                              "are configured now: restart the worker");
}

/* *result_out is the pool's index with JOBQ_POOLS_SELECTED, and the exit code with
 * JOBQ_POOLS_ENDED. */
int jobq_pools_start(const char *const *names, size_t count, int *result_out)
{
    const char *assigned_pool = jobq__channel_open();
    char name_list[LIST_SIZE] = "";
    int rc;

    jobq__error_clear();
    rc = join_names(names, count, name_list);
    if (rc < 0)
        return rc;
    if (jobq_worker_is_spawned())
        return select_pool(names, count, getenv(pool_variable), result_out);
    if (!assigned_pool)
        return supervise(name_list, result_out);
    rc = report_pools_and_check_assigned(name_list, assigned_pool, result_out);
    return rc == JOBQ_POOLS_SELECTED ? select_pool(names, count, assigned_pool, result_out) : rc;
}

/* Called only with --reload. The process that the user started becomes a supervisor that watches
 * `paths`. A process that has a channel is therefore one of the workers that it reloads. */
int jobq_pools_watch(const char *const *paths, size_t count, const char *const *ignored,
                     size_t ignored_count, int *code_out)
{
    jobq__watch_list files = {.ignored = ignored, .ignored_count = ignored_count};
    int rc;

    jobq__error_clear();
    is_reload_mode = jobq__channel_open() != NULL;
    if (is_reload_mode || jobq_worker_is_spawned())
        return JOBQ_POOLS_SELECTED;
    for (size_t i = 0; i < count; i++)
        jobq__watch_list_add_tree(&files, paths[i]);
    rc = jobq__supervisor_run(JOBQ__UNNAMED_POOL, &files, code_out);
    jobq__watch_list_free(&files);
    return rc < 0 ? rc : JOBQ_POOLS_ENDED;
}

bool jobq__pools_is_reload_mode(void)
{
    return is_reload_mode;
}

bool jobq__pools_runs_named_pool(void)
{
    return runs_named_pool;
}

int jobq__pools_check_assigned(int *code_out)
{
    const char *assigned_pool = jobq__channel_open();

    if (!assigned_pool || runs_named_pool)
        return JOBQ_POOLS_SELECTED;
    return report_pools_and_check_assigned(JOBQ__UNNAMED_POOL, assigned_pool, code_out);
}

/* Predicts, before the application loads, whether this process will run a worker: either the
 * library has started it, or its command line contains "jobqueue work" or "jobqueue:work". */
bool jobq_process_is_worker(void)
{
    char **words = jobq__launch_arguments();
    bool found = getenv(JOBQ__CHANNEL_VARIABLE) || jobq_worker_is_spawned();

    for (size_t i = 1; words && words[i] && !found; i++)
        found = strcmp(words[i], "jobqueue:work") == 0 ||
                (strcmp(words[i], "work") == 0 && strstr(words[i - 1], "jobqueue"));
    jobq__free(words);
    return found;
}

/* SPDX-License-Identifier: MIT
 *
 * Validates named pools, and decides whether this process supervises them or runs one of them.
 */
#include <jobqueue/sys/pools.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/config/validate.h"
#include "util/error.h"
#include "util/str.h"
#include "worker/common/options.h"
#include "worker/pools/supervisor.h"

/* Tells the children of a pool with preload=false which pool they belong to. */
static const char pool_variable[] = "JOBQUEUE_POOL";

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

int jobq_pool_check(const char *name, const char *const *queues, size_t count,
                    const jobq_conf *conf)
{
    size_t distinct = count ? 0 : 1;
    int rc;

    jobq__error_clear();
    if ((rc = check_name(name)) < 0)
        return rc;
    for (size_t i = 0; i < count; i++) {
        size_t first = 0;

        if ((rc = jobq__check_queue(queues[i], strlen(queues[i]))) < 0)
            return rc;
        while (strcmp(queues[first], queues[i]) != 0)
            first++;
        distinct += first == i;
    }
    if (conf->s.processes == 0)
        return jobq__error_invalid("processes",
                                   "option \"processes\" must be at least 1 in a pool, got \"0\"");
    return jobq__worker_check_options(conf, distinct);
}

static int make_list(const char *const *names, size_t count, jobq__pool_list *list)
{
    int rc = 0;

    if (count == 0 || count > JOBQ__POOLS_MAX)
        return jobq__error_invalid("pools", "there must be 1 to %d pools, got %zu", JOBQ__POOLS_MAX,
                                   count);
    for (size_t i = 0; i < count && (rc = check_name(names[i])) == 0; i++)
        jobq__format(list->names[i], sizeof(list->names[i]), "%s", names[i]);
    return rc;
}

/* One write, so that the supervisor never sees the report without the list. */
static int send_list(int fd, const jobq__pool_list *list)
{
    const jobq__report report = {.flags = JOBQ__REPORT_POOLS};
    char message[sizeof(report) + sizeof(*list)];

    memcpy(message, &report, sizeof(report));
    memcpy(message + sizeof(report), list, sizeof(*list));
    if (send(fd, message, sizeof(message), MSG_NOSIGNAL) != (ssize_t)sizeof(message))
        return jobq__error_set(JOBQ_EIO, "the pool cannot reach its supervisor: the application "
                                         "has closed inherited descriptors");
    kill(getppid(), SIGCHLD);
    return 0;
}

static int select_pool(const jobq__pool_list *list, const char *name, int *result_out)
{
    *result_out = 0;
    for (int i = 0; i < JOBQ__POOLS_MAX && list->names[i][0]; i++) {
        if (strcmp(list->names[i], name) == 0) {
            *result_out = i;
            return JOBQ_POOLS_SELECTED;
        }
    }
    return JOBQ_POOLS_ENDED;
}

int jobq_pools_start(const char *const *names, size_t count, int *result_out)
{
    jobq__pool_list list = {0};
    const char *name;
    int fd, rc;

    jobq__error_clear();
    if ((rc = make_list(names, count, &list)) < 0)
        return rc;
    if (jobq_worker_is_spawned()) {
        name = getenv(pool_variable);
        if (name && select_pool(&list, name, result_out) == JOBQ_POOLS_SELECTED)
            return JOBQ_POOLS_SELECTED;
        return jobq__error_set(JOBQ_EUNSUPPORTED, "the child's worker is not one of the pools "
                                                  "that are configured now: restart the worker");
    }
    if ((name = jobq__successor_pool(&fd)) != NULL) {
        if (setenv(pool_variable, name, 1) != 0)
            return jobq__error_nomem();
        return (rc = send_list(fd, &list)) < 0 ? rc : select_pool(&list, name, result_out);
    }
    if (jobq__is_successor())
        return jobq__error_set(JOBQ_EUNSUPPORTED, "pools cannot replace a single worker in a "
                                                  "rolling restart: restart the service");
    return (rc = jobq__supervisor_run(&list, result_out)) < 0 ? rc : JOBQ_POOLS_ENDED;
}

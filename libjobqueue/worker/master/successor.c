/* SPDX-License-Identifier: MIT
 *
 * A pool's part in a rolling restart (rolling.h): stepping down, and in a successor the connection
 * to the first master.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "util/error.h"
#include "util/platform.h"
#include "worker/master/rolling.h"

enum { FIELD_FD, FIELD_PARENT, FIELD_GENERATION, FIELD_CONTROL_VERSION, FIELDS };

/* Programs that the application starts while it loads inherit the variable, but have another
 * parent. Returns the rest of the value, or NULL if it is not meant for this process. */
static const char *read_variable(int64_t fields[FIELDS])
{
    char *value = getenv(JOBQ__SUCCESSOR_VARIABLE);

    for (int i = 0; i < FIELDS; i++)
        fields[i] = value ? strtoll(value, &value, 10) : -1;
    return fields[FIELD_PARENT] == getppid() ? value : NULL;
}

bool jobq__is_successor(void)
{
    int64_t fields[FIELDS];

    return read_variable(fields) != NULL;
}

const char *jobq__successor_pool(int *fd_out)
{
    int64_t fields[FIELDS];
    const char *rest = read_variable(fields);

    if (!rest || rest[0] != ' ' || rest[1] == '\0')
        return NULL;
    if (fd_out)
        *fd_out = (int)fields[FIELD_FD];
    return rest + 1;
}

static int64_t constant_flags(const jobq__master *master)
{
    const jobq__settings *settings = &master->worker->run_conf->s;
    const bool finite =
        settings->stop_when_empty || settings->stop_when_empty_for_ms || settings->once;

    return JOBQ__REPORT_STARTED | (settings->rolling_restart ? JOBQ__REPORT_ROLLING : 0) |
           (finite ? JOBQ__REPORT_FINITE : 0);
}

static bool send_report(jobq__master *master, const jobq__report *report)
{
    const bool changed = report->flags != master->reported_flags;

    if (!changed && master->now_ms - master->reported_ms < JOBQ__IDLE_TICK_MS)
        return true;
    if (send(master->first_master_fd, report, sizeof(*report), MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
        return false;
    master->reported_flags = report->flags;
    master->reported_ms = master->now_ms;
    if (changed)
        kill(master->first_master, SIGCHLD);
    return true;
}

int jobq__successor_join(jobq__master *master)
{
    jobq__report started = {.flags = constant_flags(master)};
    int64_t fields[FIELDS];

    if (!read_variable(fields))
        return 0;
    unsetenv(JOBQ__SUCCESSOR_VARIABLE);
    master->first_master = (pid_t)fields[FIELD_PARENT];
    master->first_master_fd = (int)fields[FIELD_FD];
    /* A restart request that came while the application was loading may concern newer code. */
    if (fields[FIELD_GENERATION] != JOBQ__RESTART_MARK_UNKNOWN)
        master->worker->restart_mark =
            (jobq_restart_mark){fields[FIELD_GENERATION], fields[FIELD_CONTROL_VERSION]};
    started.seen = master->worker->restart_mark;
    jobq__os_signal_on_parent_exit(SIGKILL);
    if (!send_report(master, &started))
        return jobq__error_set(JOBQ_EIO, "the new worker cannot reach the process that started it: "
                                         "the application has closed inherited descriptors");
    fcntl(master->first_master_fd, F_SETFD, FD_CLOEXEC);
    return 0;
}

int jobq__successor_next_signal(const jobq__master *master)
{
    char byte;

    return master->first_master && recv(master->first_master_fd, &byte, 1, MSG_DONTWAIT) == 1 ? byte
                                                                                              : 0;
}

bool jobq__master_is_replaced(const jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;

    return atomic_load(&control_block->replaced) ||
           ((master->rolling || master->first_master) &&
            atomic_load(&control_block->stop_reason) == JOBQ__STOP_RESTART &&
            !atomic_load(&control_block->stop_requested));
}

void jobq__master_step_down(jobq__master *master)
{
    if (atomic_load(&master->control_block->stop_requested) ||
        atomic_exchange(&master->control_block->replaced, 1))
        return;
    jobq__master_stop(master, JOBQ__SHUTDOWN_DRAIN, JOBQ__STOP_RESTART);
    /* The dispatcher could do this too late, and remove the successor's file. */
    if (master->worker->ready_file)
        unlink(master->worker->ready_file);
}

jobq__report jobq__master_report(jobq__master *master)
{
    const jobq__control_block *control_block = master->control_block;
    jobq__report report = {.flags = constant_flags(master)};

    if (jobq__master_is_replaced(master))
        jobq__master_step_down(master);
    report.flags |= atomic_load(&control_block->registered) ? JOBQ__REPORT_REGISTERED : 0;
    report.flags |= atomic_load(&control_block->replaced) ? JOBQ__REPORT_REPLACED : 0;
    report.flags |= atomic_load(&control_block->stop_requested) ? JOBQ__REPORT_STOPPED : 0;
    report.flags |= master->had_child ? JOBQ__REPORT_HAD_CHILD : 0;
    report.seen = jobq__shared_mark_get(&control_block->seen_mark);
    if (master->first_master)
        send_report(master, &report);
    return report;
}

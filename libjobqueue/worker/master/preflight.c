/* SPDX-License-Identifier: MIT
 *
 * The checks pass if /proc is not mounted.
 */
#include "worker/master/preflight.h"

#include "core/push/message.h"
#include "util/error.h"
#include "util/os/platform.h"
#include "util/os/process.h"
#include "util/str.h"
#include "worker/common/connections.h"
#include "worker/master/open_connections.h"

static int report_connection(const jobq_worker *worker, jobq__logger *logger,
                             const char *description)
{
    char option[JOBQ__OPTION_NAME_SIZE];

    if (worker->run_conf->s.preload == JOBQ__PRELOAD_AUTO) {
        jobq__logger_note(logger,
                          "Loading the application in each child, because %s. To load it only "
                          "once and save memory, connect on first use",
                          description);
        return 0;
    }
    return jobq__error_set(
        JOBQ_EUNSUPPORTED,
        "cannot start the worker: %s, and forked children cannot share it. Close it before the "
        "worker runs and connect in the handler or in a child.started listener, or set %s to "
        "false to load the application in each child",
        description, jobq__conf_format_name(worker->run_conf, "preload", option, sizeof(option)));
}

/* Whether to turn preloading off because of the platform, unless the user has asked for it. On
 * macOS, many system libraries crash in a forked process, and interpreters use them for things as
 * common as an HTTP request.
 *
 * An application that has pushed jobs while loading is still forked, because each child that loaded
 * it would push them again. */
static bool should_avoid_fork(const jobq_worker *worker)
{
    const bool is_interpreter = worker->callbacks.prepare_pool != NULL; /* set by PHP and Python */

    if (!is_interpreter || JOBQ__LINUX || jobq__has_pushed)
        return false;
    return worker->run_conf->s.preload == JOBQ__PRELOAD_AUTO ||
           !jobq__conf_is_set(worker->run_conf, preload);
}

/* Resolves the setting `preload` from true, false or auto to true or false. */
int jobq__preflight_check(jobq_worker *worker, jobq__logger *logger, char *reason_out, size_t size)
{
    jobq__settings *settings = &worker->run_conf->s;
    char client[128] = "";
    jobq__buf reason = {0};
    int rc = 0;

    /* The language binding writes the name of a connected database client, if any, to `client`. */
    if (worker->callbacks.prepare_pool)
        worker->callbacks.prepare_pool(worker->callbacks.user_data, client, sizeof(client));
    if (should_avoid_fork(worker)) {
        settings->preload = false;
        jobq__buf_adds(&reason, "forking it is safe only on Linux");
        jobq__logger_note(logger, "Loading the application in each child, because %s",
                          jobq__buf_text(&reason));
    } else if (settings->preload && settings->check_connections &&
               jobq__open_connection_find(worker, client, &reason)) {
        rc = report_connection(worker, logger, jobq__buf_text(&reason));
        settings->preload = false;
    } else if (settings->preload == JOBQ__PRELOAD_AUTO) {
        settings->preload = true;
    }

    if (rc == 0)
        jobq__format(reason_out, size, "%s", jobq__buf_text(&reason));
    jobq__buf_free(&reason);
    return rc;
}

void jobq__preflight_warn(const jobq_worker *worker, jobq__logger *logger)
{
    jobq__buf addresses = {0};
    char buffer[64];
    const char *option =
        jobq__conf_format_name(worker->run_conf, "preload", buffer, sizeof(buffer));
    const int threads = jobq__process_thread_count();

    if (!worker->run_conf->s.preload)
        return;
    if (threads > 1)
        jobq__logger_warning(
            logger,
            "the application has started %d thread%s, which forked children do not have. If jobs "
            "depend on them or use the same locks, set %s to false",
            threads - 1, jobq__plural(threads - 1), option);
    jobq__connections_list(worker, &addresses);
    if (addresses.n)
        jobq__logger_warning(
            logger,
            "connections opened before the fork are closed in each child: %s. If a client does not "
            "reconnect by itself, connect in a child.started listener or set %s to false",
            jobq__buf_text(&addresses), option);
    jobq__buf_free(&addresses);
}

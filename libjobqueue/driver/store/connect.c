/* SPDX-License-Identifier: MIT
 *
 * Opens and closes the connection to a store.
 *
 * Connecting is lazy: operations begin with jobq__store_ensure_ready. It opens a new connection on
 * first use, after a fork, and if a connection that was cached between web requests no longer
 * works.
 */
#include <errno.h>
#include <jobqueue/sys/array.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "driver/store/call.h"
#include "util/alloc.h"
#include "util/clock.h"
#include "util/os/fork.h"

void jobq__store_disconnect(jobq__store *store)
{
    if (!store->handle)
        return;
    if (store->fork_generation == jobq__fork_generation())
        store->driver->close(store->handle);
    else
        store->driver->after_fork(store->handle); /* the parent still uses the connection */
    store->handle = NULL;
    store->schema_done = false;
}

bool jobq__store_is_open(const jobq__store *store)
{
    return store->handle && store->fork_generation == jobq__fork_generation();
}

void jobq__store_free(jobq__store *store)
{
    if (!store)
        return;
    if (store->extra_owners > 0) {
        store->extra_owners--;
        return;
    }
    jobq__store_disconnect(store);
    if (store->attachment.destroy)
        store->attachment.destroy(store->attachment.data);
    jobq__arena_free(&store->arena);
    jobq__free(store);
}

bool jobq__store_file_is_missing(const jobq__store *store)
{
    return store->file && access(store->file, F_OK) != 0 && errno == ENOENT;
}

void jobq__store_allow_default_file(jobq__store *store)
{
    store->may_create_default = true;
}

/* A program without a DSN may have lost it, as under cron. No worker would read a file that it
 * created. Reads fail too, because their file would let the next push succeed. */
static int check_default_file(const jobq__store *store)
{
    if (!store->is_default || !jobq__store_file_is_missing(store))
        return 0;
    if (!store->may_create_default)
        return jobq__error_config(
            "JOBQUEUE_DSN is not set, and the default store %s does not exist; set it to your "
            "workers' DSN, or create that file by starting a worker or with \"jobqueue migrate\"",
            store->file);
    if (store->config.migrate)
        dprintf(STDERR_FILENO, "jobqueue: JOBQUEUE_DSN is not set; creating the store %s\n",
                store->file);
    return 0;
}

/* Checks the TLS files before connecting, so that a missing file is a fatal error and is not
 * retried. */
static int check_tls_files(const jobq__store *store)
{
    const jobq_driver_config *config = &store->config;
    const char *const files[] = {config->ca, config->cert, config->key};

    for (size_t i = 0; i < JOBQ_ARRAY_LENGTH(files); i++)
        if (files[i] && access(files[i], R_OK) != 0)
            return jobq__error_set_driver(JOBQ_ECONF, JOBQ__FATAL, store->driver->name, errno,
                                          "%s: cannot read %s: %s", store->driver->name, files[i],
                                          strerror(errno));
    return 0;
}

/* Closes a cached connection that no longer works. While it was cached, its server, tables or file
 * may have disappeared. A cheap read finds that out, so that the caller's operation runs on a new
 * connection instead of failing. */
static void disconnect_if_stale(jobq__store *store)
{
    jobq_capacity_params probe = {.queue = jobq__slice_text("default"), .read = true};

    jobq__store_mark_as_validated(store);
    if (jobq__store_is_open(store) && store->driver->capacity(store->handle, &probe) < 0) {
        jobq__store_disconnect(store);
        jobq__error_clear();
    }
}

/* Opens the driver's handle, unless this process already has a working one. */
static int open_handle(jobq__store *store)
{
    int rc;

    if (jobq__store_needs_validation(store))
        disconnect_if_stale(store);
    if (jobq__store_is_open(store))
        return 0;

    jobq__store_disconnect(store); /* drops a handle that was inherited through a fork */

    rc = check_default_file(store);
    rc = rc ? rc : check_tls_files(store);
    rc = rc ? rc : store->driver->open(&store->config, &store->handle);
    if (rc < 0)
        return rc;
    store->fork_generation = jobq__fork_generation();
    store->cache.opened_ms = jobq__clock_mono_ms();
    store->cache.has_subscribed = false;
    return 0;
}

int jobq__store_ensure_ready(jobq__store *store)
{
    int rc;

    if (store->is_view)
        return 0;
    rc = open_handle(store);
    if (rc < 0 || store->schema_done)
        return rc;
    if (store->config.migrate)
        rc = store->driver->schema(store->handle);
    store->schema_done = rc == 0;
    return rc;
}

/* Migrates on request, as for `jobqueue migrate`. The option config.migrate means "migrate
 * automatically", and while it is set, a driver leaves a schema of the current version alone. It is
 * turned off for this call, so that the driver also recreates missing schema objects, and fails if
 * a push would. */
int jobq__store_schema(jobq__store *store)
{
    const bool auto_migrate = store->config.migrate;
    int rc;

    jobq__store_allow_default_file(store);
    rc = open_handle(store);
    store->config.migrate = false;
    if (rc == 0)
        rc = store->driver->schema(store->handle);
    store->config.migrate = auto_migrate;
    if (rc == 0)
        store->schema_done = true;
    return rc;
}

int jobq__store_diagnose(jobq__store *store, jobq_diagnose_params *params)
{
    int rc = open_handle(store); /* a missing schema is a finding, not an error */

    return rc ? rc : store->driver->diagnose(store->handle, params);
}

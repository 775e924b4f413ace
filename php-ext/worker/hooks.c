/* SPDX-License-Identifier: MIT
 *
 * The callbacks through which the library's worker reaches the PHP runtime.
 */
#include "php_jobqueue.h"

#include <SAPI.h>
#include <ext/random/php_random.h>
#include <ext/standard/basic_functions.h>

/* Reseeds PHP's random number generators, so that children do not repeat each other's numbers. */
static void after_fork_child(void *user_data)
{
    uint32_t seed;
    (void)user_data;
#if PHP_VERSION_ID < 80400
    RANDOM_G(combined_lcg_seeded) = false;
#endif
    if (php_random_bytes_silent(&seed, sizeof(seed)) == SUCCESS) {
        php_mt_srand(seed);
    }
}

/* Runs in a signal handler, and sets the flag that makes PHP call interrupt_vm() in jobqueue.c. The
 * flag's address is passed in to avoid a thread-local lookup here. */
static void interrupt(void *user_data)
{
    zend_atomic_bool_store_ex((zend_atomic_bool *)user_data, true);
}

/* Lists the loaded PHP files, so that the master can notice when the code has changed. */
static void list_sources(void (*add)(void *list, const char *path), void *list)
{
    zend_string *path;
    ZEND_HASH_FOREACH_STR_KEY(&EG(included_files), path)
    {
        if (path) {
            add(list, ZSTR_VAL(path));
        }
    }
    ZEND_HASH_FOREACH_END();
    /* Those paths are resolved, but the command line may name the script through a link. */
    if (SG(request_info).argc > 0) {
        add(list, SG(request_info).argv[0]);
    }
}

zend_result php_jobq_install_hooks(jobq_worker *worker)
{
    const jobq_worker_hooks hooks = {
        .size = sizeof(hooks),
        .user_data = &EG(vm_interrupt),
        .prepare_pool = php_jobq_process_find_connection, /* children must not share one */
        .after_fork_child = after_fork_child,
        .interrupt = interrupt,
        .trace = php_jobq_trace_write,
        .list_sources = list_sources,
    };
    if (jobq_worker_set_hooks(worker, &hooks) < 0) {
        return php_jobq_throw_last();
    }

    jobq_worker_set_failure_hooks(worker, true);
    return SUCCESS;
}

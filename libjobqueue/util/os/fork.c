/* SPDX-License-Identifier: MIT
 *
 * The library's pthread_atfork handlers. An object that records the fork generation can tell,
 * without a system call, that it was inherited. Children of a raw clone() are not detected.
 */
#include "util/os/fork.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

static void (*suspend_sqlite)(void), (*resume_sqlite)(void);
static atomic_int has_suspend_functions;

void jobq__fork_register(void (*suspend)(void), void (*resume)(void))
{
    suspend_sqlite = suspend;
    resume_sqlite = resume;
    atomic_store(&has_suspend_functions, 1);
    pthread_atfork(suspend, resume, resume);
}

int jobq__fork_inspect(int (*inspect)(const void *user_data), const void *user_data)
{
    int rc;

    if (!atomic_load(&has_suspend_functions))
        return inspect(user_data);
    suspend_sqlite();
    rc = inspect(user_data);
    resume_sqlite();
    return rc;
}

static int64_t generation;
static pthread_once_t generation_once = PTHREAD_ONCE_INIT;

/* The generation is a count of forks in the high bits and the pid in the low 31 bits, so it is
 * unique among live processes. */
static void advance_generation(void)
{
    generation = (generation & ~(int64_t)0x7fffffff) + ((int64_t)1 << 31) + getpid();
}

static void init_generation(void)
{
    advance_generation();
    pthread_atfork(NULL, NULL, advance_generation);
}

int64_t jobq__fork_generation(void)
{
    pthread_once(&generation_once, init_generation);
    return generation;
}

/* SPDX-License-Identifier: MIT
 *
 * Runs the registered suspend and resume functions around every fork.
 */
#include "util/fork.h"

#include <pthread.h>
#include <stdatomic.h>

static void (*suspend_library)(void), (*resume_library)(void);
static atomic_int registered;

void jobq__fork_register(void (*suspend)(void), void (*resume)(void))
{
    suspend_library = suspend;
    resume_library = resume;
    atomic_store(&registered, 1);
    pthread_atfork(suspend, resume, resume);
}

int jobq__fork_inspect(int (*inspect)(const void *payload), const void *payload)
{
    int rc;

    if (!atomic_load(&registered))
        return inspect(payload);
    suspend_library();
    rc = inspect(payload);
    resume_library();
    return rc;
}

/* SPDX-License-Identifier: MIT
 *
 * The fork generation is updated in each child by a pthread_atfork handler. It includes the pid, so
 * it is unique among live processes. Children created by a raw clone() are not detected.
 */
#include "util/fork_generation.h"

#include <pthread.h>
#include <unistd.h>

static int64_t generation;
static pthread_once_t installed = PTHREAD_ONCE_INIT;

static void advance_generation(void)
{
    generation = (generation & ~(int64_t)0x7fffffff) + ((int64_t)1 << 31) + getpid();
}

static void install(void)
{
    advance_generation();
    pthread_atfork(NULL, NULL, advance_generation);
}

int64_t jobq__fork_generation(void)
{
    pthread_once(&installed, install);
    return generation;
}

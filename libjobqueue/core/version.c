/* SPDX-License-Identifier: MIT
 *
 * The run-time version of the library, and the utilities that it shares with the bindings.
 */
#include <jobqueue/sys/binding.h>

#include "util/os/fork.h"
#include "util/str.h"

const char *jobq_version(void)
{
    return JOBQ_VERSION;
}

int jobq_version_number(void)
{
    return JOBQ_VERSION_NUMBER;
}

bool jobq_is_utf8(const char *p, size_t n)
{
    return jobq__utf8_valid(p, n);
}

int64_t jobq_fork_generation(void)
{
    return jobq__fork_generation();
}

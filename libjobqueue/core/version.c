/* SPDX-License-Identifier: MIT
 *
 * The run-time version of the library.
 */
#include <jobqueue/common.h>

const char *jobq_version(void)
{
    return JOBQ_VERSION;
}

int jobq_version_number(void)
{
    return JOBQ_VERSION_NUMBER;
}

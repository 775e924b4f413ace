/* SPDX-License-Identifier: MIT
 *
 * The library version. configure.ac and all packages read it from this file.
 */
#ifndef JOBQUEUE_VERSION_H
#define JOBQUEUE_VERSION_H

#define JOBQ_VERSION_MAJOR 0
#define JOBQ_VERSION_MINOR 3
#define JOBQ_VERSION_PATCH 0
#define JOBQ_VERSION "0.3.0"

/* The compile-time version, for comparison with jobq_version_number(). */
#define JOBQ_VERSION_NUMBER \
    (JOBQ_VERSION_MAJOR * 1000000 + JOBQ_VERSION_MINOR * 1000 + JOBQ_VERSION_PATCH)

#endif

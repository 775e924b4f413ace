/* SPDX-License-Identifier: MIT
 *
 * The parameters of the driver operation `diagnose`, which checks a store's configuration:
 * durability, eviction, versions and other settings.
 */
#ifndef JOBQ_DRIVER_INTERFACE_DIAGNOSE_H
#define JOBQ_DRIVER_INTERFACE_DIAGNOSE_H

#include "driver/interface/record.h"

enum { JOBQ_DIAGNOSE_OK, JOBQ_DIAGNOSE_NOTE, JOBQ_DIAGNOSE_PROBLEM };

typedef struct jobq_finding_record {
    struct jobq_finding_record *next;
    int severity;
    /* A stable name such as "durability", a description, and the remedy or NULL. The strings are
     * static or allocated in the batch. */
    const char *check, *text, *advice;
} jobq_finding_record;

typedef struct {
    jobq_batch *out;
    bool eviction_only; /* a quick check of only that; needs JOBQ_FEATURE_EVICTION */

    /* Output; append with jobq__add_finding (driver/common.h): */
    jobq_finding_record *findings, *last;
} jobq_diagnose_params;

#endif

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
     * static or allocated in jobq_diagnose_params.out. */
    const char *check, *text, *advice;
} jobq_finding_record;

typedef struct {
    jobq_batch *out;
    /* Check only whether the store may delete jobs when its memory is full, as Redis can. This
     * requires a driver with JOBQ_FEATURE_EVICTION. */
    bool eviction_only;

    /* Output; append with jobq__add_finding (driver/common.h): */
    jobq_finding_record *findings, *last;
} jobq_diagnose_params;

#endif

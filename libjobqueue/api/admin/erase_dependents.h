/* SPDX-License-Identifier: MIT
 *
 * An erasure (erase.c) deletes one person's jobs, such as those with user_id=42. If such a job was
 * part of a flow (a chain, batch or graph) that remains, this module reports the jobs that depended
 * on it. Only the operator can know whether they belong to the same person.
 */
#ifndef JOBQ_API_ADMIN_ERASE_DEPENDENTS_H
#define JOBQ_API_ADMIN_ERASE_DEPENDENTS_H

#include "api/admin/erasure.h"
#include "orchestration/flows/format.h"

/* Reports on the flow with this summary, which is stored in the queue `home`. Returns 0 or an error
 * code. */
int jobq__erasure_report_dependents(jobq__erasure *erasure, jobq_slice home,
                                    const jobq__flow_summary *summary);

#endif

/* SPDX-License-Identifier: MIT
 *
 * Short ids, which the commands and the dashboard accept (rule F8 in doc/internals/rules/). A
 * short id is the start or the end of a UUID. Other ids cannot be shortened, because "order-1" must
 * never mean "order-12".
 */
#ifndef JOBQUEUE_SYS_SHORT_ID_H
#define JOBQUEUE_SYS_SHORT_ID_H

#include <jobqueue/inspect.h>

JOBQ_BEGIN_DECLS

/* Whether the text has the form of a short id, with or without the prefix "flow~" of a flow's id.
 * @since 0.1 */
JOBQ_API bool jobq_id_is_short(const char *text);

/* Writes the id of the job or flow that a short id stands for, and returns 1. Returns 0 if `text`
 * is to be used as it is, because it is not short, is a job's exact id, or matches nothing. Only a
 * short id causes a scan of the store.
 *
 * Returns JOBQ_EINVAL if several ids match, JOBQ_EINCOMPLETE if the scan takes longer than
 * `budget_ms` (0 = no limit), or a store error. @since 0.1 */
JOBQ_API int jobq_queue_resolve_id(jobq_queue *queue, const char *text, int64_t budget_ms,
                                   char id_out[JOBQ_ID_SIZE]);

JOBQ_END_DECLS

#endif

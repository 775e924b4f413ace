/* SPDX-License-Identifier: MIT
 *
 * Usage: audit DSN
 *
 * The audit (audit.h) for tests that are not written in C. Prints nothing if the store is
 * consistent, and otherwise exits with 1.
 */
#include <stdio.h>

#include "audit/audit.h"
#include "core/queue.h"

int main(int argc, char **argv)
{
    jobq_queue *queue;
    bool is_consistent;
    const char *report;

    if (argc != 2 || jobq_queue_new(argv[1], NULL, &queue) < 0) {
        puts(argc != 2 ? "usage: audit DSN" : jobq_error_message(jobq_error_last()));
        return 2;
    }
    report = audit_store(queue->store, NULL);
    is_consistent = !*report;
    if (!is_consistent)
        puts(report);
    jobq_queue_free(queue);
    return !is_consistent;
}

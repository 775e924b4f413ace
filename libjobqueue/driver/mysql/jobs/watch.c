/* SPDX-License-Identifier: MIT
 *
 * Finds which of a worker's many queues have work (jobq_watch), without one lookup for each idle
 * queue.
 *
 * Work has three sources, each an index sorted by queue: ready jobs, rescued jobs and the journal.
 * One query, a "page", reads up to 32 entries from each source, starting after the same queue name.
 * A first page might be:
 *
 *     ready jobs    2 of "audit", 30 of "mail"   full: the queues after "mail" are unknown
 *     rescued jobs  1 of "sms"                   complete
 *     journal       32 of "video"                full: the queues after "video" are unknown
 *
 * The next page starts after "mail", the lowest name at which a full source ended. That skips the
 * rest of "mail", even if it has a million jobs. "sms" and "video" appear again, which is harmless.
 * SELECT DISTINCT can skip like that too, but with stale statistics it reads every entry.
 *
 * Rows that need no paging have SQL_SOURCE_UNPAGED. For example, the first page also lists all
 * queues that have a timer due soon.
 */
#include "driver/common/watch.h"

#include "driver/mysql/mysql.h"
#include "driver/mysql/sql/queries/jobs/watch.sql.inc"

enum {
    PAGED_SOURCES = SQL_SOURCE_UNPAGED, /* the three sources are numbered below this value */
    LOOKUPS_PER_PAGE = 32 /* looking up this many queues by name costs about as much as a page */
};

/* Marks the queues in `rows` as having work. A row says in how many ms the work is due, and for how
 * many more another worker has locked it. Sets *after_out to the queue after which the next page
 * starts, or to NULL after the last page. */
static int read_page(mysql_store *store, jobq__sql_rows *rows, jobq_watch *watch,
                     jobq_slice *after_out)
{
    enum { QUEUE, DUE_IN, CLAIMED_FOR, SOURCE };
    jobq_slice last[PAGED_SOURCES] = {{0}}, queue;
    size_t counts[PAGED_SOURCES] = {0};

    while (rows->next(rows)) {
        const size_t source = (size_t)rows->integer(rows, SOURCE);

        if (!rows->copy(rows, QUEUE, &store->scratch, &queue))
            return jobq__error_nomem();
        jobq__watch_report(watch, queue, rows->integer(rows, DUE_IN),
                           rows->integer(rows, CLAIMED_FOR));
        if (source >= PAGED_SOURCES)
            continue;
        if (counts[source] == 0 || jobq__slice_compare(queue, last[source]) > 0)
            last[source] = queue;
        counts[source]++;
    }

    *after_out = jobq__slice(NULL, 0);
    for (size_t i = 0; i < PAGED_SOURCES; i++)
        if (counts[i] == SQL_WORK_PAGE_ROWS &&
            (!after_out->p || jobq__slice_compare(last[i], *after_out) < 0))
            *after_out = last[i];
    return 0;
}

/* Reads pages until they end, or until they have cost as much as looking up every watched queue. */
int jobq__mysql_find_work(mysql_store *store, void *context)
{
    jobq_watch *watch = context;
    jobq_slice after = {"", 0}, list;
    jobq__sql_rows *rows = NULL;
    int rc;

    jobq__watch_clear(watch);
    for (size_t page = 0; page <= watch->count / LOOKUPS_PER_PAGE; page++) {
        rc = jobq__mysql_select(store, SQL_WORK_PAGE_GET,
                                ARGS(bytes_arg(after), int_arg(JOBQ__WATCH_AHEAD_MS)), &rows);
        rc = rc ? rc : read_page(store, rows, watch, &after);
        if (rc < 0 || !after.p)
            return rc;
    }
    /* So many queues have a backlog that it is cheaper to look up the watched ones. */
    rc = jobq__mysql_format_queue_list(store, watch->queues, watch->count, &list);
    rc = rc ? rc : jobq__mysql_select(store, SQL_LISTED_WORK_GET, ARGS(bytes_arg(list)), &rows);
    return rc ? rc : read_page(store, rows, watch, &after);
}

int jobq__mysql_watch(void *handle, jobq_watch *watch)
{
    return jobq__mysql_run_operation(handle, MYSQL_AUTOCOMMIT, jobq__mysql_find_work, watch);
}

/* SPDX-License-Identifier: MIT
 *
 * Explains why dead jobs could not be retried or deleted. Drivers cannot look up a job by its
 * unique key, so finding a key's owner takes a bounded scan of the queue.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/admin/list.h"
#include "util/error.h"
#include "util/str.h"

enum { PAGE = 1000, MAX_PAGES = 100 };

typedef struct {
    jobq_slice queue, unique;
    int pages; /* remaining page budget */
    char *owner;
} search;

static bool search_page(search *s, const jobq_batch *page)
{
    for (const jobq_record *r = page->first; r; r = r->next)
        if (r->unique.p && jobq__slice_equal(r->unique, s->unique) && r->id.n <= 128) {
            memcpy(s->owner, r->id.p, r->id.n);
            s->owner[r->id.n] = '\0';
            return true;
        }
    return false;
}

/* Returns 1 if the owner was found, 0 if not, or an error code. Two batches alternate because the
 * cursor points into the previous page. */
static int search_state(jobq_queue *queue, search *s, int state)
{
    jobq_batch pages[2] = {{.count = 0}, {.count = 0}};
    jobq_list_params l = {
        .queue = s->queue, .state = (uint8_t)state, .limit = PAGE, .keys_only = true};
    int rc = 0;

    for (int i = 0; rc == 0 && s->pages > 0; i = !i, s->pages--) {
        jobq__batch_reset(&pages[i]);
        /* cppcheck-suppress autoVariables ; read inside of this function only */
        l.out = &pages[i];
        l.next = (jobq_slice){0};
        rc = jobq__queue_count_error(queue, jobq__store_list(queue->store, &l));
        rc = rc < 0 ? rc : search_page(s, &pages[i]);
        l.after = l.next;
        if (!l.after.p)
            break;
    }
    jobq__batch_free(&pages[0]);
    jobq__batch_free(&pages[1]);
    return rc;
}

int jobq_queue_key_owner(jobq_queue *queue, const char *id, size_t n, char *owner_out)
{
    static const int states[] = {JOBQ_RESERVED, JOBQ_READY, JOBQ_DELAYED};
    search s = {.pages = MAX_PAGES, .owner = owner_out};
    jobq_info *info = NULL;
    int rc = jobq_queue_find(queue, id, n, &info);

    *owner_out = '\0';
    if (rc < 0)
        return rc == JOBQ_ENOTFOUND ? 0 : rc;
    s.queue = info->record->queue;
    s.unique = info->record->unique;
    for (size_t i = 0; rc == 0 && s.unique.p && i < sizeof(states) / sizeof(states[0]); i++)
        rc = search_state(queue, &s, states[i]);
    jobq_info_free(info);
    return rc < 0 ? rc : 0;
}

/* ---- partial failures ------------------------------------------------------------------------ */

enum { MESSAGE_SIZE = 900 };

/* The ids that failed with the same code. */
typedef struct {
    const char *first; /* NULL if the group is empty */
    size_t more;
} failure_group;

static failure_group group_by_code(const char *const *ids, size_t n, const int *results, int code)
{
    failure_group a = {NULL, 0};

    for (size_t i = 0; i < n; i++) {
        if (results[i] != code)
            continue;
        a.more += a.first != NULL;
        a.first = a.first ? a.first : ids[i];
    }
    return a;
}

/* Appends a clause to the message unless the group is empty. */
static void append_clause(char *text, const failure_group *a, const char *fmt, ...)
{
    size_t n = strlen(text);
    va_list args;

    if (!a->first)
        return;
    n += (size_t)snprintf(text + n, MESSAGE_SIZE - n, "%s", n ? "; " : "");
    va_start(args, fmt);
    jobq__vformat(text + n, MESSAGE_SIZE - n, fmt, args);
    va_end(args);
    n = strlen(text);
    if (a->more)
        snprintf(text + n, MESSAGE_SIZE - n, " (and %zu other%s)", a->more, a->more > 1 ? "s" : "");
}

int jobq_queue_partial_error(jobq_queue *queue, const char *const *ids, size_t n,
                             const int *results)
{
    const failure_group unknown = group_by_code(ids, n, results, JOBQ_ENOTFOUND);
    const failure_group expired = group_by_code(ids, n, results, JOBQ_ELIMIT);
    const failure_group conflicts = group_by_code(ids, n, results, JOBQ_EEXISTS);
    char text[MESSAGE_SIZE] = "", owner[JOBQ__ID_SIZE] = "";

    jobq__error_clear();
    if (conflicts.first &&
        jobq_queue_key_owner(queue, conflicts.first, strlen(conflicts.first), owner) < 0)
        owner[0] = '\0';
    jobq__error_clear();
    append_clause(text, &unknown, "no dead job has the id \"%s\"", unknown.first);
    append_clause(text, &expired, "job \"%s\" skipped: its retention (dead_retention) has expired",
                  expired.first);
    append_clause(text, &conflicts, "job \"%s\" skipped: its unique key is in use by %s%s%s",
                  conflicts.first, *owner ? "job \"" : "another job", owner, *owner ? "\"" : "");
    if (unknown.first || expired.first)
        return jobq__error_set(JOBQ_ENOTFOUND, "%s", text);
    return conflicts.first ? jobq__error_set_subject(JOBQ_EEXISTS, owner, strlen(owner), "%s", text)
                           : 0;
}

/* SPDX-License-Identifier: MIT
 *
 * Writes that must reach the store before a job starts.
 *
 * If a whole worker dies, the store charges a crash to the jobs in the worker's running list and
 * returns the others uncharged. A final attempt must therefore be in that list before it starts, or
 * it could run twice. It must not be listed earlier than necessary, or it could be marked dead
 * without having run. The scheduler requests the write only when a concurrency slot is free, and
 * the next exchange stores it together with the result of that slot's previous job. At most one
 * job per slot is then in doubt. Keys that are unique until the start are freed in the same step.
 */
#include "worker/desk.h"

uint8_t jobq__write_ahead_needs(const jobq__desk *desk, const jobq__handout *handout, bool rescued)
{
    uint8_t needs = 0;

    if (rescued || desk->settings->record_starts ||
        jobq__retry_must_record_start(&handout->policy, &handout->counters))
        needs |= JOBQ__WRITE_AHEAD_START;
    if (jobq__retry_frees_key(&handout->policy, &handout->counters))
        needs |= JOBQ__WRITE_AHEAD_KEY;
    return needs;
}

static bool records_start(const jobq__ticket *ticket)
{
    return ticket->handout->write_ahead & JOBQ__WRITE_AHEAD_START;
}

bool jobq__write_ahead_is_unsafe(const jobq__desk *desk, const jobq__ticket *ticket)
{
    return records_start(ticket) && ticket->handout->taken_mono_ms <= desk->last_failure_ms;
}

bool jobq__write_ahead_request(jobq__desk *desk, jobq__ticket *ticket)
{
    ticket->has_slot = true;
    ticket->key_wanted = ticket->handout->write_ahead & JOBQ__WRITE_AHEAD_KEY && !ticket->key_freed;
    if (!ticket->key_wanted && (ticket->listed || !records_start(ticket)))
        return false;
    desk->pending_starts++;
    return true;
}

void jobq__write_ahead_clear_requests(jobq__desk *desk)
{
    for (jobq__ticket *ticket = desk->held.first; ticket; ticket = ticket->next)
        ticket->has_slot = ticket->key_wanted = false;
    desk->pending_starts = 0;
}

void jobq__write_ahead_unlist(jobq__desk *desk, jobq__ticket *ticket)
{
    desk->lists_unstarted_job |= ticket->listed;
    ticket->listed = false;
}

/* ---- the running list ------------------------------------------------------------------------ */

static size_t add_listed(jobq__desk *desk, const jobq__tickets *tickets, size_t n)
{
    for (const jobq__ticket *ticket = tickets->first; ticket; ticket = ticket->next)
        if (ticket->listed && !ticket->lost)
            desk->running[n++] = ticket->handout->token;
    return n;
}

static size_t list_unfinished(jobq__desk *desk)
{
    size_t n = add_listed(desk, &desk->held, 0);

    for (size_t i = 0; i < desk->seat_count; i++)
        n = add_listed(desk, &desk->seats[i].out, n);
    return n;
}

size_t jobq__write_ahead_list_running(jobq__desk *desk)
{
    size_t n = list_unfinished(desk);

    /* A finished attempt stays listed until its result is stored. */
    for (const jobq__ticket *ticket = desk->ended.first; ticket; ticket = ticket->next)
        if (ticket->listed && !ticket->lost && records_start(ticket) &&
            jobq__ending_began(ticket->ending))
            desk->running[n++] = ticket->handout->token;
    return n;
}

static bool is_requested(const jobq__ticket *ticket)
{
    return ticket->has_slot && records_start(ticket) && !ticket->listed;
}

void jobq__write_ahead_attach(jobq__desk *desk, jobq_exchange *x)
{
    size_t listed, n;

    if (desk->pending_starts == 0)
        return;
    listed = n = list_unfinished(desk);
    for (const jobq__ticket *ticket = desk->held.first; ticket; ticket = ticket->next)
        if (is_requested(ticket))
            desk->running[n++] = ticket->handout->token;
    x->running = desk->running;
    x->running_count = n > listed ? n : 0;
}

void jobq__write_ahead_complete(jobq__desk *desk, const jobq_exchange *x)
{
    if (x->running_count == 0)
        return;
    if (!x->running_stored) {
        /* The lease was lost or the exchange failed. The next renewal reports a lost lease, and
         * corrects the list if it was stored after all. */
        desk->lists_unstarted_job = true;
        jobq__give_return_held(desk);
        return;
    }
    for (jobq__ticket *ticket = desk->held.first; ticket; ticket = ticket->next)
        ticket->listed |= is_requested(ticket);
}

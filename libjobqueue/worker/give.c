/* SPDX-License-Identifier: MIT
 *
 * Assigns reserved jobs to children in the order in which they were fetched, revokes jobs that are
 * waiting in the wrong child, and enforces the prefetch timeout (see prefetch.h).
 */
#include "worker/desk.h"

/* How long a child keeps draining for an exclusive job that has gone back to the store. */
enum { DRAIN_MS = 1000 };

static void wake_at(jobq__desk *desk, int64_t at_ms)
{
    if (desk->s.look_at_ms == 0 || at_ms < desk->s.look_at_ms)
        desk->s.look_at_ms = at_ms;
}

/* ---- assigning ------------------------------------------------------------------------------- */

/* The next number whose cell in this slot belongs to nobody. */
static uint64_t next_number(jobq__desk *desk, const jobq__seat *seat)
{
    uint64_t number;

    do
        number = (uint64_t)atomic_fetch_add(&desk->words->next_handout, 1);
    while (seat->cells[number % JOBQ__RECORDS]);
    return number;
}

/* Returns false if the child's ring or overflow buffer is full. */
static bool send_to_child(jobq__desk *desk, jobq__seat *seat, jobq__ticket *ticket)
{
    jobq__handout *handout = ticket->handout;

    if (seat->out.count >= JOBQ__RECORDS)
        return false;
    handout->number = next_number(desk, seat);
    handout->slot = (uint32_t)(seat - desk->seats);
    /* First the table, then the ring: a successor of ours must know of everything a child may
     * have. */
    atomic_store(&handout->state, JOBQ__HANDOUT_OUT);
    if (!jobq__message_write(desk, seat, ticket)) {
        atomic_store(&handout->state, JOBQ__HANDOUT_HELD);
        return false;
    }
    jobq__tickets_remove(&desk->held, ticket);
    ticket->phase = JOBQ__TICKET_OUT;
    seat->cells[handout->number % JOBQ__RECORDS] = ticket;
    jobq__tickets_append(&seat->out, ticket);
    desk->out++;
    if (!seat->news)
        jobq__slot_wake(seat->slot);
    seat->news = true;
    return true;
}

/* The least loaded child that accepts the job, or NULL. */
static jobq__seat *choose_child(jobq__desk *desk, const jobq__ticket *ticket)
{
    jobq__seat *best = NULL;

    for (size_t i = 0; i < desk->seat_count; i++) {
        jobq__seat *seat = &desk->seats[i];

        if (seat->open && !seat->full && (!best || jobq__room_load(seat) < jobq__room_load(best)) &&
            jobq__room_accepts(desk, seat, ticket))
            best = seat;
    }
    return best;
}

/* Bodies that an earlier dispatcher had in memory, or larger than this worker's area. True: it is
 * gone. */
static bool cannot_be_given(jobq__desk *desk, jobq__ticket *ticket)
{
    if (!ticket->record) {
        jobq__handout_end(desk, ticket, JOBQ_ENDED_UNSTARTED);
        return true;
    }
    if (!jobq__message_is_big(ticket) || ticket->record->body.n <= desk->worker->shared.area_size)
        return false;
    jobq__handout_fault(ticket, "the body is larger than a worker can hand out");
    jobq__handout_end(desk, ticket, JOBQ_ENDED_FAILED);
    return true;
}

/* Sends the job to a child, or keeps a slot for it until the write-ahead of this job and of the
 * jobs before it is stored. Returns false if no child accepts the job. */
static bool assign(jobq__desk *desk, jobq__ticket *ticket)
{
    jobq__seat *seat;

    while ((seat = choose_child(desk, ticket)) != NULL) {
        if (jobq__write_ahead_request(desk, ticket) || seat->planned > 0) {
            if (seat->planned++ == 0)
                seat->planned_width = ticket->handout->seats;
            return true;
        }
        ticket->has_slot = false;
        if (send_to_child(desk, seat, ticket))
            return true;
        seat->full = true;
        /* A child frees its buffers just after it reports a result, without another wakeup. */
        if (seat->out.count < jobq__room_width(seat))
            wake_at(desk, desk->now_ms + 1);
    }
    return false;
}

/* An exclusive job needs an empty child. A child with async jobs might never become empty, so the
 * least loaded one receives no further jobs. */
static void drain_one_child(jobq__desk *desk)
{
    jobq__seat *best = NULL;

    for (size_t i = 0; i < desk->seat_count; i++) {
        jobq__seat *seat = &desk->seats[i];

        if (!seat->open || jobq__room_width(seat) <= 1)
            continue;
        if (jobq__room_is_draining(desk, seat)) {
            best = seat;
            break;
        }
        if (!best || seat->out.count < best->out.count)
            best = seat;
    }
    desk->draining = best;
    desk->draining_until_ms = desk->now_ms + DRAIN_MS;
}

/* Jobs start in order. The only exception is that async jobs continue in the other children while
 * one child drains for an exclusive job. */
static void assign_held(jobq__desk *desk)
{
    bool exclusive_waits = false;
    jobq__ticket *next;

    for (jobq__ticket *ticket = desk->held.first; ticket; ticket = next) {
        const bool exclusive = ticket->handout->seats <= 1;

        next = ticket->next;
        if (cannot_be_given(desk, ticket) || (exclusive && exclusive_waits))
            continue;
        if (jobq__write_ahead_is_unsafe(desk, ticket)) {
            jobq__give_return_held(desk);
            return;
        }
        if (assign(desk, ticket)) {
            if (exclusive)
                desk->draining = NULL;
            continue;
        }
        if (!exclusive || desk->worker->shared.seats <= 1)
            return;
        exclusive_waits = true;
        drain_one_child(desk);
    }
}

/* ---- revoking -------------------------------------------------------------------------------- */

void jobq__give_unassign(jobq__desk *desk, jobq__seat *seat, jobq__ticket *ticket)
{
    jobq__handout *handout = ticket->handout;

    jobq__tickets_remove(&seat->out, ticket);
    if (seat->cells[handout->number % JOBQ__RECORDS] == ticket)
        seat->cells[handout->number % JOBQ__RECORDS] = NULL;
    desk->out--;
    jobq__write_ahead_unlist(desk, ticket);
    ticket->phase = JOBQ__TICKET_HELD;
    jobq__tickets_prepend(&desk->held, ticket);
    atomic_store(&handout->state, JOBQ__HANDOUT_HELD);
}

/* Does nothing if the child has already started the job. */
static void revoke_job(jobq__desk *desk, jobq__seat *seat, jobq__ticket *ticket)
{
    if (jobq__slot_revoke(seat->slot, ticket->handout->number))
        jobq__give_unassign(desk, seat, ticket);
}

/* After a dispatcher's death: what was revoked but not noted, or noted but never put into the
 * ring. */
void jobq__give_clear_strays(jobq__desk *desk, jobq__seat *seat)
{
    jobq__ticket *next;

    for (jobq__ticket *ticket = seat->out.first; ticket; ticket = next) {
        uint64_t number = ticket->handout->number,
                 value = atomic_load(&seat->slot->records[number % JOBQ__RECORDS]);

        next = ticket->next;
        if (value >> 2 != number || (value & 3) == JOBQ__REVOKED)
            jobq__give_unassign(desk, seat, ticket);
    }
}

static void take_back_last(jobq__desk *desk, jobq__seat *seat, size_t most)
{
    jobq__ticket *prev;

    for (jobq__ticket *ticket = seat->out.last; ticket && most > 0; ticket = prev, most--) {
        prev = ticket->prev;
        revoke_job(desk, seat, ticket);
    }
}

void jobq__give_revoke_all(jobq__desk *desk, jobq__seat *seat)
{
    take_back_last(desk, seat, seat->out.count);
}

void jobq__give_take_back(jobq__desk *desk)
{
    for (size_t i = 0; i < desk->seat_count; i++)
        if (desk->seats[i].out.count > 0)
            jobq__give_revoke_all(desk, &desk->seats[i]);
}

void jobq__give_return_held(jobq__desk *desk)
{
    while (desk->held.first)
        jobq__handout_end(desk, desk->held.first, JOBQ_ENDED_UNSTARTED);
}

static bool is_paused(const jobq__desk *desk, const jobq__ticket *ticket)
{
    const jobq__handout *handout = ticket->handout;

    return jobq__control_is_paused(desk, jobq__slice(handout->queue, handout->queue_n));
}

void jobq__give_back_paused(jobq__desk *desk)
{
    jobq__ticket *ticket, *other;

    for (size_t i = 0; i < desk->seat_count; i++)
        for (ticket = desk->seats[i].out.last; ticket; ticket = other) {
            other = ticket->prev;
            if (is_paused(desk, ticket))
                revoke_job(desk, &desk->seats[i], ticket);
        }
    for (ticket = desk->held.first; ticket; ticket = other) {
        other = ticket->next;
        if (is_paused(desk, ticket))
            jobq__handout_end(desk, ticket, JOBQ_ENDED_UNSTARTED);
    }
}

/* ---- balancing and the prefetch timeout ------------------------------------------------------ */

static void revoke_from_blocked_children(jobq__desk *desk)
{
    for (size_t i = 0; i < desk->seat_count; i++) {
        jobq__seat *seat = &desk->seats[i];

        if (!seat->open)
            jobq__give_revoke_all(desk, seat);
        else if (jobq__room_is_slow(desk, seat))
            take_back_last(desk, seat, jobq__room_queued(seat));
    }
}

/* Takes half of the longest backlog for an idle child. Jobs that finish within a clock tick are not
 * worth moving. */
static void steal(jobq__desk *desk)
{
    jobq__seat *from = NULL;

    for (size_t i = 0; i < desk->seat_count; i++) {
        jobq__seat *seat = &desk->seats[i];

        if (seat->running_ms > 0 && (!from || jobq__room_queued(seat) > jobq__room_queued(from)))
            from = seat;
    }
    if (from)
        take_back_last(desk, from, (jobq__room_queued(from) + 1) / 2);
}

typedef struct {
    int64_t oldest_ms; /* when the oldest job was fetched; 0 if there are no jobs */
    size_t bytes;
} prefetched_jobs;

static void add_prefetched(prefetched_jobs *jobs, const jobq__ticket *ticket)
{
    if (jobs->oldest_ms == 0 || ticket->handout->taken_mono_ms < jobs->oldest_ms)
        jobs->oldest_ms = ticket->handout->taken_mono_ms;
    if (ticket->record)
        jobs->bytes += ticket->record->header.n + ticket->record->body.n;
}

/* Covers the jobs that have no concurrency slot, whether they wait here or in a child. */
static prefetched_jobs measure_prefetched(const jobq__desk *desk)
{
    prefetched_jobs jobs = {0};
    const jobq__ticket *ticket;

    for (ticket = desk->held.first; ticket; ticket = ticket->next)
        if (!ticket->has_slot)
            add_prefetched(&jobs, ticket);
    for (size_t i = 0; i < desk->seat_count; i++) {
        ticket = desk->seats[i].out.last;
        for (size_t n = jobq__room_queued(&desk->seats[i]); n > 0; n--, ticket = ticket->prev)
            add_prefetched(&jobs, ticket);
    }
    return jobs;
}

/* Returns all prefetched jobs, because a younger job that stayed would overtake the older ones. */
static void return_prefetched(jobq__desk *desk)
{
    jobq__ticket *next;

    for (size_t i = 0; i < desk->seat_count; i++)
        take_back_last(desk, &desk->seats[i], jobq__room_queued(&desk->seats[i]));
    for (jobq__ticket *ticket = desk->held.first; ticket; ticket = next) {
        next = ticket->next;
        if (!ticket->has_slot)
            jobq__handout_end(desk, ticket, JOBQ_ENDED_UNSTARTED);
    }
    desk->prefetched_bytes = 0;
    desk->yield_until_ms = desk->now_ms + jobq__prefetch_window_ms(&desk->prefetch);
    jobq__prefetch_reset(&desk->prefetch);
}

static void enforce_prefetch_timeout(jobq__desk *desk)
{
    const prefetched_jobs jobs = measure_prefetched(desk);
    const int64_t deadline_ms = jobs.oldest_ms + jobq__prefetch_timeout_ms(&desk->prefetch);

    desk->prefetched_bytes = jobs.bytes;
    if (jobs.oldest_ms == 0)
        return;
    if (desk->now_ms >= deadline_ms)
        return_prefetched(desk);
    else
        wake_at(desk, deadline_ms);
}

void jobq__give(jobq__desk *desk)
{
    revoke_from_blocked_children(desk);
    if (desk->held.count == 0 && desk->s.idle_children > 0)
        steal(desk);
    assign_held(desk);
    for (size_t i = 0; i < desk->seat_count; i++)
        if (desk->seats[i].news)
            jobq__slot_wake(desk->seats[i].slot);
    for (jobq__ticket *ticket = desk->held.first; ticket; ticket = ticket->next)
        if (!ticket->has_slot)
            jobq__write_ahead_unlist(desk, ticket);
    enforce_prefetch_timeout(desk);
}

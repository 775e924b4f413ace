/* SPDX-License-Identifier: MIT
 *
 * Reads the state of the children and computes how many jobs each of them, and the worker as a
 * whole, can accept.
 */
#include "worker/desk.h"

/* A child that leaves a message unread for this long, with a free slot, counts as stuck. */
enum { STUCK_MS = 100 };

size_t jobq__room_width(const jobq__seat *seat)
{
    if (seat->out.first)
        return seat->out.first->handout->seats;
    return seat->planned > 0 ? seat->planned_width : 1;
}

size_t jobq__room_load(const jobq__seat *seat)
{
    return seat->out.count + seat->planned;
}

size_t jobq__room_queued(const jobq__seat *seat)
{
    const size_t width = jobq__room_width(seat);

    return seat->out.count > width ? seat->out.count - width : 0;
}

bool jobq__room_is_slow(const jobq__desk *desk, const jobq__seat *seat)
{
    return seat->running_ms >= jobq__prefetch_window_ms(&desk->prefetch);
}

bool jobq__room_is_draining(const jobq__desk *desk, const jobq__seat *seat)
{
    return desk->draining == seat && desk->now_ms < desk->draining_until_ms &&
           jobq__room_width(seat) > 1;
}

static bool is_available(const jobq__desk *desk, const jobq__seat *seat)
{
    return seat->open && seat->rest_until_ms <= desk->now_ms && !jobq__room_is_draining(desk, seat);
}

/* Half of the prefetched jobs wait in the children, to keep them busy during a store call. The rest
 * stays here for whichever child needs it first. */
static size_t max_queued(const jobq__desk *desk)
{
    const int64_t shares = 2 * desk->settings->processes;

    return (size_t)((desk->prefetch_count + shares - 1) / shares);
}

bool jobq__room_accepts(const jobq__desk *desk, const jobq__seat *seat, const jobq__ticket *ticket)
{
    const size_t concurrency = ticket->handout->seats, width = jobq__room_width(seat);
    const size_t load = jobq__room_load(seat);

    if (!is_available(desk, seat))
        return false;
    if (load < width)
        return load < concurrency;
    /* An unresolved job comes back unstarted, so a job queued behind it would overtake it. */
    if (ticket->handout->policy.unresolved ||
        (seat->out.last && seat->out.last->handout->policy.unresolved))
        return false;
    /* The job would have to wait in the child. Exclusive and async jobs never share a child. */
    if (ticket->handout->write_ahead || seat->planned > 0 || (concurrency > 1) != (width > 1))
        return false;
    return concurrency >= width && !jobq__room_is_slow(desk, seat) &&
           load < width + max_queued(desk);
}

static void look_at_run(jobq__desk *desk, jobq__ticket *ticket, int64_t ran_ms)
{
    if (ticket->handout->policy.unresolved) /* only the resolver is running */
        return;
    if (ran_ms >= JOBQ__RUNNING_MS && !ticket->listed)
        ticket->listed = desk->list_changed = true;
    if (ran_ms >= JOBQ__RUNNING_MS)
        jobq__desk_detach_record(desk, ticket);
    if (desk->settings->verbose && !ticket->shown && !ticket->handout->hook) {
        ticket->shown = true;
        jobq__observer_processing(desk->observer, ticket->handout);
    }
}

/* What the child's slot says about the job it is running; each of them. */
static void look_at_running(jobq__desk *desk, jobq__seat *seat)
{
    const uint32_t used = atomic_load_explicit(&seat->slot->used, memory_order_acquire);
    size_t running = 0;

    for (uint32_t i = 0; i < used && i < desk->worker->shared.seats; i++) {
        const jobq__run *run = jobq__slot_run(seat->slot, i);
        const uint64_t number = atomic_load_explicit(&run->number, memory_order_acquire);
        jobq__ticket *ticket = number ? seat->cells[number % JOBQ__RECORDS] : NULL;
        int64_t ran_ms;

        if (!ticket || ticket->handout->number != number)
            continue;
        ran_ms = desk->now_ms - atomic_load(&run->since_ms);
        seat->running_ms = running++ && seat->running_ms < ran_ms ? seat->running_ms : ran_ms;
        look_at_run(desk, ticket, ran_ms);
    }
    if (running < jobq__room_width(seat))
        seat->running_ms = 0;
}

bool jobq__seat_is_open(const jobq__seat *seat)
{
    const jobq__slot *slot = seat->slot;

    return atomic_load(&slot->state) == JOBQ__SLOT_LIVE && !atomic_load(&slot->retiring) &&
           !atomic_load(&slot->leave);
}

/* Whether the child does not start its job, for example because a listener blocks. The next job may
 * wait twice as long, so that a listener that is always slow cannot starve the jobs. */
static bool is_stuck(const jobq__desk *desk, jobq__seat *seat)
{
    const jobq__slot *slot = seat->slot;
    const uint64_t tail = atomic_load(&slot->jobs.tail);

    if (tail != seat->unread_from || jobq__slot_running(slot) >= jobq__room_width(seat) ||
        jobq__ring_is_empty(&slot->jobs)) {
        if (seat->stuck)
            seat->last_stuck_ms = desk->now_ms - seat->unread_since_ms;
        seat->unread_from = tail;
        seat->unread_since_ms = desk->now_ms;
    }
    return desk->now_ms - seat->unread_since_ms >= STUCK_MS + 2 * seat->last_stuck_ms;
}

static void look_at_seat(jobq__desk *desk, jobq__seat *seat)
{
    const bool open = jobq__seat_is_open(seat);

    seat->full = seat->news = false;
    seat->planned = 0;
    seat->running_ms = 0;
    seat->stuck = open && is_stuck(desk, seat);
    seat->vetoed = open && atomic_load(&seat->slot->vetoed);
    seat->open = open && !seat->stuck && !seat->vetoed;
    seat->standby = false;
    if (seat->out.count > 0)
        look_at_running(desk, seat);
}

/* Never more children at work than `processes`: a successor waits until the one before it has gone.
 * Whoever has jobs comes first, then those to be replaced. */
static void set_standbys(jobq__desk *desk)
{
    size_t places = (size_t)desk->settings->processes, open = 0;

    for (size_t i = 0; i < desk->seat_count; i++)
        open += desk->seats[i].open;
    if (open <= places)
        return;
    for (int rank = 0; rank < 3; rank++)
        for (size_t i = 0; i < desk->seat_count; i++) {
            jobq__seat *seat = &desk->seats[i];
            const int own = seat->out.count > 0 ? 0 : atomic_load(&seat->slot->worn) ? 1 : 2;

            if (!seat->open || own != rank)
                continue;
            seat->standby = places == 0;
            seat->open = !seat->standby;
            places -= places > 0;
        }
}

static void note_rest(jobq__desk *desk, const jobq__seat *seat)
{
    jobq__situation *s = &desk->s;

    if (seat->rest_until_ms > desk->now_ms &&
        (s->rest_until_ms == 0 || seat->rest_until_ms < s->rest_until_ms))
        s->rest_until_ms = seat->rest_until_ms;
}

/* How many jobs to fetch for the child's free slots. The next jobs in the store may be exclusive,
 * so the number of async jobs in a child at most doubles with each fetch. */
static size_t slots_to_fill(const jobq__seat *seat)
{
    const size_t count = seat->out.count, width = jobq__room_width(seat);

    if (count >= width)
        return 0;
    return width - count < count + 1 ? width - count : count + 1;
}

/* Sets `room`, the number of jobs that the dispatcher should hold, and `idle_children`. */
static void compute_demand(jobq__desk *desk)
{
    jobq__situation *s = &desk->s;
    int64_t credit = desk->prefetch_count;
    bool any_fast = false;

    s->room = s->idle_children = 0;
    for (size_t i = 0; i < desk->seat_count; i++) {
        const jobq__seat *seat = &desk->seats[i];

        credit -= (int64_t)jobq__room_queued(seat);
        if (!is_available(desk, seat) ||
            (seat->out.count > 0 && desk->now_ms < desk->yield_until_ms))
            continue;
        s->room += (int64_t)slots_to_fill(seat);
        s->idle_children += slots_to_fill(seat) > 0;
        any_fast |= !jobq__room_is_slow(desk, seat);
    }
    /* Recorded starts take one exchange each: fetch in batches instead of with every exchange. */
    if (desk->pending_starts > 0 && (int64_t)desk->held.count > s->room + credit / 2)
        return;
    if (any_fast && credit > 0 && desk->prefetched_bytes < JOBQ__PREFETCH_BYTES)
        s->room += credit;
}

/* Every child that is there and going to stay wants no job to begin. */
static bool is_vetoed(const jobq__desk *desk)
{
    size_t vetoed = 0, others = 0;

    for (size_t i = 0; i < desk->seat_count; i++) {
        vetoed += desk->seats[i].vetoed;
        others += desk->seats[i].open || desk->seats[i].stuck;
    }
    return vetoed > 0 && others == 0;
}

void jobq__room_look(jobq__desk *desk)
{
    jobq__situation *s = &desk->s;

    desk->prefetch_count =
        jobq__prefetch_count(&desk->prefetch, desk->now_ms, desk->settings->processes);
    for (size_t i = 0; i < desk->seat_count; i++)
        look_at_seat(desk, &desk->seats[i]);
    set_standbys(desk);
    compute_demand(desk);
    s->vetoed = is_vetoed(desk);
    s->rest_until_ms = 0;
    for (size_t i = 0; s->room == 0 && i < desk->seat_count; i++)
        note_rest(desk, &desk->seats[i]);
}

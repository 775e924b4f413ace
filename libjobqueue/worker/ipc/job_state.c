/* SPDX-License-Identifier: MIT */
#include "worker/ipc/job_state.h"

enum { STATE_MASK = (1 << JOBQ__STATE_BITS) - 1, MARK_BITS = 3, MARK_MASK = (1 << MARK_BITS) - 1 };

static bool change_state(jobq__slot *slot, uint64_t number, unsigned from, unsigned to)
{
    uint64_t before = jobq__packed_state(number, from);

    return atomic_compare_exchange_strong(&slot->states[number % JOBQ__SLOT_CAPACITY], &before,
                                          jobq__packed_state(number, to));
}

bool jobq__slot_begin(jobq__slot *slot, uint64_t number)
{
    return change_state(slot, number, JOBQ__ASSIGNED, JOBQ__RUNNING);
}

bool jobq__slot_revoke(jobq__slot *slot, uint64_t number)
{
    return change_state(slot, number, JOBQ__ASSIGNED, JOBQ__REVOKED);
}

/* Uses compare-and-swap, because the dispatcher may already have read the result and reused the
 * entry. */
void jobq__slot_end(jobq__slot *slot, uint64_t number)
{
    change_state(slot, number, JOBQ__RUNNING, JOBQ__ENDED);
}

/* A delivery whose entry has been reused has ended. */
unsigned jobq__slot_delivery_state(const jobq__slot *slot, uint64_t number)
{
    uint64_t value = atomic_load(&slot->states[number % JOBQ__SLOT_CAPACITY]);

    return value >> JOBQ__STATE_BITS == number ? (unsigned)(value & STATE_MASK) : JOBQ__ENDED;
}

bool jobq__slot_has_delivery(const jobq__slot *slot, uint64_t number)
{
    return atomic_load(&slot->states[number % JOBQ__SLOT_CAPACITY]) >> JOBQ__STATE_BITS == number;
}

void jobq__slot_mark(jobq__slot *slot, uint64_t number, unsigned mark)
{
    jobq__atomic_u64 *entry = &slot->marks[number % JOBQ__SLOT_CAPACITY];
    const uint64_t before = atomic_load(entry);
    const uint64_t earlier_marks = before >> MARK_BITS == number ? before & MARK_MASK : 0;

    atomic_store(entry, number << MARK_BITS | earlier_marks | mark);
}

bool jobq__slot_is_marked(const jobq__slot *slot, uint64_t number, unsigned mark)
{
    const uint64_t value = atomic_load(&slot->marks[number % JOBQ__SLOT_CAPACITY]);

    return value >> MARK_BITS == number && value & mark;
}

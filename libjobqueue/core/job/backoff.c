/* SPDX-License-Identifier: MIT */
#include "core/job/backoff.h"

enum { BASE, CAP }; /* the two entries of list_ms in an exponential backoff */

/* Compares before it doubles, so that the delay cannot overflow. */
static int64_t exponential_delay(int64_t base_ms, int64_t cap_ms, int64_t doublings)
{
    for (; doublings > 0 && base_ms < cap_ms; doublings--)
        base_ms = base_ms > cap_ms / 2 ? cap_ms : base_ms * 2;
    return base_ms < cap_ms ? base_ms : cap_ms;
}

int64_t jobq__backoff_ms(const jobq__backoff *backoff, int64_t failures)
{
    const int64_t index = failures < 1 ? 0 : failures - 1;

    if (backoff->exponential)
        return exponential_delay(backoff->list_ms[BASE], backoff->list_ms[CAP], index);
    if (backoff->count == 0)
        return 0;
    return backoff->list_ms[index < backoff->count ? index : backoff->count - 1];
}

int64_t jobq__backoff_add_jitter(int64_t delay_ms, double jitter, double random)
{
    return delay_ms + (int64_t)((double)delay_ms * jitter * random);
}

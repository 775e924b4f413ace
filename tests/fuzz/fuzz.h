/* SPDX-License-Identifier: MIT
 *
 * The entry point that each fuzz target implements, and the assertion that it uses.
 */
#ifndef JOBQ_TESTS_FUZZ_H
#define JOBQ_TESTS_FUZZ_H

#include <stdint.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Unlike assert(), this also aborts in builds with NDEBUG. */
static inline void require(int condition)
{
    if (!condition)
        abort();
}

#endif

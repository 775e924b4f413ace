/* SPDX-License-Identifier: MIT
 *
 * Runs the tests that every driver must pass (contract.c) on SQLite in memory.
 */
#include "contract/shared/contract.h"

static const char *fresh_dsn(void)
{
    return "memory:";
}

int main(void)
{
    static const contract_driver memory = {
        .name = "contract: memory",
        .fresh_dsn = fresh_dsn,
        .features = JOBQ_FEATURE_ATOMIC_BATCH | JOBQ_FEATURE_HOST_CLOCK,
        .polls = true,
    };

    return contract_main(&memory, NULL, 0);
}

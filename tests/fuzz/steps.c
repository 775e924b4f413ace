/* SPDX-License-Identifier: MIT
 *
 * Fuzzes the keys and records of steps. The input is read as a key, as a stored record, and as the
 * fields of a record with a valid seal. An accepted record must survive a round trip.
 */
#include <string.h>

#include "fuzz.h"
#include "orchestration/steps/record.h"

static void check_key(jobq_slice bytes)
{
    const char *name = NULL;
    int64_t number;

    if (jobq__step_key_parse(bytes, &name, &number) != 0) {
        require(strlen(name) < bytes.n);
        jobq__step_check_name("step", name);
    }
}

static void check_record(jobq_slice bytes)
{
    jobq__step_record first, second;
    jobq__buf once = {0}, twice = {0};

    if (!jobq__step_record_decode(bytes, &first))
        return;
    require(first.crashes >= 0 && first.crashes <= first.failures);
    jobq__step_check_value("step", "name", jobq__step_of_record(&first).value,
                           JOBQ__STEPS_MAX_BYTES);
    jobq__step_record_encode(&once, &first);
    require(jobq__step_record_decode(jobq__slice(once.p, once.n), &second));
    jobq__step_record_encode(&twice, &second);
    require(once.n == twice.n && memcmp(once.p, twice.p, once.n) == 0);
    jobq__buf_free(&once);
    jobq__buf_free(&twice);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    jobq__arena arena = {0};
    jobq__buf sealed = {0};
    void *copy; /* unlike the buffer, it has no spare bytes that would hide an overrun */

    check_key(jobq__slice(data, size));
    check_record(jobq__slice(data, size));
    jobq__buf_add(&sealed, data, size);
    jobq__record_seal(&sealed, 0);
    copy = jobq__arena_alloc(&arena, sealed.n);
    require(copy != NULL);
    check_record(jobq__slice(memcpy(copy, sealed.p, sealed.n), sealed.n));
    jobq__buf_free(&sealed);
    jobq__arena_free(&arena);
    return 0;
}

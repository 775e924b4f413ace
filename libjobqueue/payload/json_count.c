/* SPDX-License-Identifier: MIT
 *
 * The first pass over JSON. It counts the elements of each container, because list and map tokens
 * include their length. It also checks that brackets match and strings are terminated.
 * json_reader.c validates the values and separators.
 */
#include <string.h>

#include "payload/json_reader.h"

/* The deepest bracket nesting to accept. A map written as {"$map": [[key, value]]} opens three
 * brackets for one level of the payload. An innermost value such as {"$bytes": ...} opens one
 * more, and so does a job object around the payload. */
enum { BRACKETS_MAX = 3 * JOBQ_MAX_DEPTH + 2 };

typedef struct {
    uint32_t count_index; /* index into the reader's counts */
    uint32_t commas;
    bool has_value; /* the container is not empty */
    char closer;
} bracket_frame;

size_t jobq__json_skip_string(const jobq_reader *r, size_t at)
{
    for (at++; at < r->n; at++) {
        if (r->p[at] == '"')
            return at + 1;
        if (r->p[at] == '\\')
            at++;
    }
    return 0;
}

/* Pushes a container, and adds an entry to r->counts that close_bracket fills in. */
static int open_bracket(jobq_reader *r, bracket_frame *stack, int *depth, size_t at)
{
    static const uint32_t zero = 0;

    if (*depth > 0)
        stack[*depth - 1].has_value = true;
    if (*depth == BRACKETS_MAX)
        return jobq__reader_fail(r, JOBQ_PROBLEM_TOO_DEEP, at,
                                 "more than 64 levels of nested lists and maps");
    stack[*depth] = (bracket_frame){.count_index = (uint32_t)(r->counts.n / sizeof(uint32_t)),
                                    .closer = r->p[at] == '{' ? '}' : ']'};
    ++*depth;
    jobq__buf_add(&r->counts, &zero, sizeof(zero));
    return r->counts.failed ? jobq__reader_nomem(r) : 0;
}

static int close_bracket(jobq_reader *r, const bracket_frame *stack, int *depth, size_t at)
{
    const bracket_frame *top = *depth > 0 ? &stack[*depth - 1] : NULL;
    uint32_t count;

    if (!top || top->closer != r->p[at])
        return jobq__json_malformed(r, at, "unmatched closing bracket");
    count = top->commas + top->has_value;
    /* Callers allocate room for `count` values. Each takes at least one byte and a separator. */
    if (count > r->n / 2)
        return jobq__json_malformed(r, at, "a list or object has too many commas");
    memcpy(r->counts.p + top->count_index * sizeof(count), &count, sizeof(count));
    --*depth;
    return 0;
}

/* Consumes the character or whole string at *at, and updates the stack of open brackets. */
static int scan_next(jobq_reader *r, bracket_frame *stack, int *depth, size_t *at)
{
    char c = r->p[*at];

    if (c == '{' || c == '[')
        return open_bracket(r, stack, depth, (*at)++);
    if (c == '}' || c == ']')
        return close_bracket(r, stack, depth, (*at)++);
    if (*depth > 0 && c == ',')
        stack[*depth - 1].commas++;
    if (*depth > 0 && !jobq__json_is_space(c))
        stack[*depth - 1].has_value = true;
    if (c != '"') {
        ++*at;
        return 0;
    }
    *at = jobq__json_skip_string(r, *at);
    return *at ? 0 : jobq__json_truncated(r, "a string is not closed");
}

int jobq__json_count(jobq_reader *r)
{
    bracket_frame stack[BRACKETS_MAX];
    int depth = 0, rc = 0;
    size_t at = 0;

    while (at < r->n && rc == 0)
        rc = scan_next(r, stack, &depth, &at);
    if (rc == 0 && depth > 0)
        return jobq__json_truncated(r, "a list or object is not closed");
    return rc;
}

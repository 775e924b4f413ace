/* SPDX-License-Identifier: MIT
 *
 * The parameters of the operations on the activity log.
 */
#ifndef JOBQ_DRIVER_INTERFACE_ACTIVITY_H
#define JOBQ_DRIVER_INTERFACE_ACTIVITY_H

#include "driver/interface/record.h"

enum { JOBQ_ACTIVITY_SUMS = 4 };
/* The only kind that a driver interprets: the operation `queues` lists a queue for as long as the
 * queue has such entries. */
enum { JOBQ_ACTIVITY_METRICS = 3 };
/* A result of add_activity: it has stored the entries, but the server is out of memory. */
enum { JOBQ_ACTIVITY_STORE_FULL = 1 };

/* An entry of the activity log (core/metrics/activity_log.h). For example, one entry has a queue's
 * backlog in one minute. The kind determines what the numbers mean. No slice is absent.
 *
 * An entry is identified by its kind, queue, time and label. Adding an entry that exists adds the
 * sums, keeps the greater peak and replaces the data. */
typedef struct jobq_activity {
    struct jobq_activity *next;
    uint8_t kind;
    jobq_slice queue, label; /* the label has at most 255 bytes */
    int64_t at_ms;
    /* The entry's size for jobq_activity_range: usually 1, and more for an entry with much data. It
     * is the same whenever the entry is added. */
    int64_t weight;
    int64_t sums[JOBQ_ACTIVITY_SUMS], peak;
    jobq_slice data;
} jobq_activity;

/* Selects the entries of one kind from `from_ms` on. Of those, it takes the newest until their
 * weights add up to at least `weight`: with 60, the newest 60 entries of weight 1.
 *
 * read_activity returns these entries, and trim_activity deletes the others. pop_activity ignores
 * the times, and removes and returns the oldest entries instead. */
typedef struct {
    uint8_t kind;
    /* If absent, read_activity reads all queues, and trim_activity deletes only by age. */
    jobq_slice queue;
    int64_t from_ms, weight;
    jobq_batch *out;        /* owns the memory of `entries` */
    jobq_activity *entries; /* output: a linked list, newest first for read_activity */
    int64_t before_ms;      /* input: read_activity skips entries from this time on; 0 = none */
} jobq_activity_range;

#endif

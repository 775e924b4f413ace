/* SPDX-License-Identifier: MIT
 *
 * The array-length macro that the library and the bindings share.
 */
#ifndef JOBQUEUE_SYS_ARRAY_H
#define JOBQUEUE_SYS_ARRAY_H

/* The number of elements of an array, which must not be a pointer. */
#define JOBQ_ARRAY_LENGTH(array) (sizeof(array) / sizeof((array)[0]))

#endif

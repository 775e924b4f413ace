/* SPDX-License-Identifier: MIT
 *
 * Macros and conventions shared by all public headers. Their terms are defined in
 * doc/getting-started/concepts.md and doc/reference/glossary.md.
 *
 * A string with a length parameter need not be NUL-terminated and may contain NUL bytes. Durations
 * (suffix _ms) are in milliseconds. Timestamps (suffix _at_ms) are milliseconds since the Unix
 * epoch on the store's clock, and 0 means that the timestamp is not set.
 *
 * A "borrowed" pointer remains owned by the library and must not be freed. A `user_data` argument
 * next to a callback is passed to that callback unchanged.
 *
 * Pointer arguments must not be NULL unless the function says so. Parameters with the suffix _out
 * receive results. A parameter `n` is the length in bytes of the string or buffer before it, or the
 * number of elements of an array. The _free functions accept NULL.
 *
 * Only one thread at a time may use an object, unless a function says otherwise. Different threads
 * may use different objects concurrently. error.h describes how failures are reported.
 */
#ifndef JOBQUEUE_COMMON_H
#define JOBQUEUE_COMMON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <jobqueue/version.h>

#ifdef __cplusplus
#define JOBQ_BEGIN_DECLS extern "C" {
#define JOBQ_END_DECLS }
#else
#define JOBQ_BEGIN_DECLS
#define JOBQ_END_DECLS
#endif

/* JOBQ_API marks an exported function. JOBQ_BUILDING is defined while the library is compiled. */
#if defined(__GNUC__) && defined(JOBQ_BUILDING)
#define JOBQ_API __attribute__((visibility("default")))
#else
#define JOBQ_API
#endif

#if defined(__GNUC__)
#define JOBQ_PRINTF(fmt, args) __attribute__((format(printf, fmt, args)))
#else
#define JOBQ_PRINTF(fmt, args)
#endif

/* The size of a buffer for the longest job id and its terminating NUL. */
#define JOBQ_ID_SIZE 129

JOBQ_BEGIN_DECLS

/* Returns the library version as a static string, such as "0.1.0". Thread-safe. @since 0.1 */
JOBQ_API const char *jobq_version(void);

/* Returns the library version, encoded like JOBQ_VERSION_NUMBER. A smaller value means that the
 * loaded library is older than the headers used at compile time. Thread-safe. @since 0.1 */
JOBQ_API int jobq_version_number(void);

/* Returns the name of the i-th built-in driver, or NULL if `i` is out of range. @since 0.1 */
JOBQ_API const char *jobq_driver_name(size_t i);

JOBQ_END_DECLS
#endif

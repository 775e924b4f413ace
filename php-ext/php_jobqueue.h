/* SPDX-License-Identifier: MIT
 *
 * Includes all internal declarations of the extension. README.md has their conventions.
 */
#ifndef PHP_JOBQUEUE_H
#define PHP_JOBQUEUE_H

/* Used everywhere. */
#include "internal/base.h"
#include "internal/errors.h"
#include "internal/module.h"
#include "internal/options.h"

/* The PHP classes. */
#include "internal/classes.h"
#include "internal/job.h"
#include "internal/message.h"
#include "internal/queue.h"
#include "internal/worker.h"

/* Converting values. */
#include "internal/as_job.h"
#include "internal/codec.h"
#include "internal/declared_types.h"
#include "internal/statement.h"

/* Running jobs. */
#include "internal/attempt.h"
#include "internal/callback.h"
#include "internal/events.h"
#include "internal/handler.h"
#include "internal/job_error.h"
#include "internal/process.h"
#include "internal/transaction.h"

#endif

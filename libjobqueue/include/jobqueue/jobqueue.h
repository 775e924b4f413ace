/* SPDX-License-Identifier: MIT
 *
 * Umbrella header for programs that push, run or inspect jobs.
 *
 * The C API and ABI are experimental: any release may change them.
 */
#ifndef JOBQUEUE_JOBQUEUE_H
#define JOBQUEUE_JOBQUEUE_H

#include <jobqueue/common.h>
#include <jobqueue/conf.h>
#include <jobqueue/control.h>
#include <jobqueue/error.h>
#include <jobqueue/filter.h>
#include <jobqueue/flow.h>
#include <jobqueue/inspect.h>
#include <jobqueue/job.h>
#include <jobqueue/limits.h>
#include <jobqueue/payload.h>
#include <jobqueue/queue.h>
#include <jobqueue/schedule.h>
#include <jobqueue/server.h>
#include <jobqueue/statement.h>
#include <jobqueue/steps.h>
#include <jobqueue/worker.h>

#endif

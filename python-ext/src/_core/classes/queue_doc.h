/* SPDX-License-Identifier: MIT
 *
 * Signatures and docstrings of Queue's methods, for help() and the reference.
 */
#ifndef JOBQUEUE_PYTHON_QUEUE_DOC_H
#define JOBQUEUE_PYTHON_QUEUE_DOC_H

#define FILTER "queue=None, name=None, reason=None, older_than=None"
#define BY_IDS_OR_FILTER                                                                       \
    "Select jobs with ids (one id or an iterable), with all=True, or with the filters\n"       \
    "queue, name, reason and older_than (seconds since the job died). dry_run only counts\n"   \
    "the jobs.\n\n"                                                                            \
    "Raises ValueError if the selection is missing, ids is empty, or ids is combined with a\n" \
    "filter. If some jobs cannot be processed, the others still are, and NotFound lists the\n" \
    "failed ids. If all failures are unique-key conflicts, DuplicateJob is raised instead,\n"  \
    "with the id of the job that owns the first key."

#define DOC_QUEUE                                                                  \
    "Queue(dsn=None, **options)\n--\n\n"                                           \
    "A client for a job store, which connects on first use. The DSN defaults to\n" \
    "$JOBQUEUE_DSN, then to sqlite:jobqueue.db. See the connection options in\n"   \
    "doc/reference/configuration.md."

#define DOC_PUSH                                                                               \
    "push($self, /, name, payload=None, *, queue=None, delay=None, at=None, priority=None,\n"  \
    "     id=None, version=None, unique=None, tries=None, timeout=None, backoff=None,\n"       \
    "     retry_until=None, expires=None, on_expire=None, context=None, track=None,\n"         \
    "     unique_scope=None, on_duplicate=None, max_wait=None, guard=None, idempotent=None,\n" \
    "     idempotent_for=None, group=None, tags=None, record_starts_from=None)\n--\n\n"        \
    "Pushes a job and returns its id once the store has confirmed it.\n\n"                     \
    "Durations are seconds or a timedelta. `at` is a timezone-aware datetime; retry_until\n"   \
    "and expires accept either form. priority is 0 to 9, and higher runs first. context is\n"  \
    "a dict of strings stored with the job. track retains the result and progress for at\n"    \
    "least an hour.\n\n"                                                                       \
    "unique allows only one waiting or running job with that key. A second push returns the\n" \
    "existing id (on_duplicate='keep'), replaces the job and postpones it by at most\n"        \
    "max_wait ('replace'), or raises DuplicateJob ('error'). With idempotent, pushing an\n"    \
    "existing id is not an error. guard is a condition, [SQL or script, parameters], that\n"   \
    "the store checks atomically with the push.\n\n"                                           \
    "Raises PayloadError, QueueFull, GuardFailed, DuplicateJob or StoreError, and\n"           \
    "ValueError or TypeError for an invalid option; the job is then not stored.\n"             \
    "OutcomeUnknown means that the reply was lost and the job may have been stored."

#define DOC_USES_DATABASE                                                                    \
    "uses_database($self, dsn, /)\n--\n\n"                                                   \
    "Returns whether the store is in the SQL database that the DSN names. It compares the\n" \
    "driver, host, port and database name, or the SQLite file, and does not connect."
#define DOC_PUSH_STATEMENT                                                                     \
    "push_statement($self, /, name, payload=None, *, paramstyle=None, **options)\n--\n\n"      \
    "Returns the (SQL, parameters) that push a job inside your own transaction (PostgreSQL,\n" \
    "MariaDB, SQLite). Takes the same options as push().\n\n"                                  \
    "The statement returns one row (id, result) and does not fail for a rejected job.\n"       \
    "result is one of:\n\n"                                                                    \
    "- 'stored': the job was stored.\n"                                                        \
    "- 'conflict': job `id` has the unique key, or an idempotent push found its id.\n"         \
    "- 'replaced': job `id` was replaced (on_duplicate='replace').\n"                          \
    "- 'full': the queue has reached its capacity.\n"                                          \
    "- 'duplicate': the id exists, or job `id` has the key and on_duplicate is 'error'.\n\n"   \
    "paramstyle is 'qmark' (?), 'format' (%s) or 'numeric' ($1). The default is 'qmark' for\n" \
    "SQLite and 'format' otherwise. Call migrate() first, because the statement cannot\n"      \
    "create the tables. Listeners of job.pushed are not called."

#define DOC_RESERVE                                                                            \
    "reserve($self, /, queues=(), lease=30)\n--\n\n"                                           \
    "Reserves one job for `lease` seconds (1 to 86400), or returns None if none is ready.\n\n" \
    "queues is a name, 'high,default' or an iterable, in priority order, and defaults to\n"    \
    "the connection's queue. Finish the job with done(), retry(), release(), fail() or\n"      \
    "delete(), and renew its lease with extend(). The call also runs any store maintenance\n"  \
    "that is due, such as recovering jobs whose lease has expired."

#define DOC_STATS                                                                            \
    "stats($self, /, queue, minutes=60)\n--\n\n"                                             \
    "Returns the Stats of one queue, with metrics for the last `minutes` (0 to 1440). All\n" \
    "counts are 0 for an unknown queue."
#define DOC_ALL_STATS                        \
    "all_stats($self, /, minutes=0)\n--\n\n" \
    "Returns the Stats of every queue, keyed by name. See stats()."
#define DOC_SET_CAPACITY                                                                       \
    "set_capacity($self, /, queue, n)\n--\n\n"                                                 \
    "Limits the queue to n waiting, running and dead jobs in total; 0 removes the limit. A\n"  \
    "push beyond the limit raises QueueFull. Existing jobs are not removed. stats() reports\n" \
    "the limit."
#define DOC_LIMIT                                                                                  \
    "limit($self, /, queue, group=None, *, concurrency=None, rate=None, per=None, "                \
    "weight=None, ordered=None)\n--\n\n"                                                           \
    "Sets a limit that applies to all workers together.\n\n"                                       \
    "group=None limits the total of the queue's jobs, 'shop:42' one group, and 'shop:*' each\n"    \
    "group with that prefix separately. Each option comes from the longest match setting it.\n\n"  \
    "concurrency is the number of jobs that may run at once, and rate the number that may\n"       \
    "start in any `per` seconds (default 1). weight is a group's share of the starts (default\n"   \
    "1). An ordered group runs one job at a time, and no job overtakes a retry.\n\n"               \
    "The call replaces all options of an earlier limit for the same queue and group, and writes\n" \
    "nothing if they are unchanged. Raises ValueError if no option is given or the options\n"      \
    "contradict each other."
#define DOC_REMOVE_LIMIT                                \
    "remove_limit($self, /, queue, group=None)\n--\n\n" \
    "Removes the limit that was set for this queue and group. Returns False if there was none."
#define DOC_STEPS                                                                                 \
    "steps($self, /, id)\n--\n\n"                                                                 \
    "Returns a StepInfo for each stored step of the job, in the order in which they began, and\n" \
    "for each signal that no wait has taken. Raises NotFound if the job does not exist."
#define DOC_FIND_FLOW                 \
    "find_flow($self, /, id)\n--\n\n" \
    "Returns the FlowInfo of a flow, or None if it does not exist."
#define DOC_FLOWS                                                                                \
    "flows($self, /, queue=None, limit=50, after=None)\n--\n\n"                                  \
    "Returns up to `limit` (1 to 1000) flows, newest first. `queue` selects those whose first\n" \
    "member is in that queue. `after` is the id of the last flow of the previous page."
#define DOC_FLOW_MEMBERS                                                                       \
    "flow_members($self, /, id, state=None, limit=50, after=None)\n--\n\n"                     \
    "Returns up to `limit` (1 to 1000) members of a flow, in the order in which they were\n"   \
    "added. Each is a dict with position, key, state, name, queue, job_id, error and after\n"  \
    "(the keys of its dependencies). A batch does not record a job that is gone.\n\n"          \
    "`state` selects waiting (for other members), ready, delayed, blocked, reserved, done,\n"  \
    "dead, deleted (failed, and the job is gone) or skipped. `after` is the position of the\n" \
    "last member of the previous page. Raises NotFound if the flow does not exist."
#define DOC_FLOW_RESULT                                                                        \
    "flow_result($self, /, id, key=None)\n--\n\n"                                              \
    "Returns the result of a member of a flow. `key` is the member's key in graph(), or its\n" \
    "position in chain() or batch(). None means the end of a chain.\n\n"                       \
    "Raises NotFound if the member does not exist or is not done, and PayloadError if its\n"   \
    "result could not be stored."
#define DOC_LIMITS                                                                               \
    "limits($self, /, queue=None)\n--\n\n"                                                       \
    "Returns a dict for each limit of one queue or of all queues, with the keys queue, group,\n" \
    "concurrency, rate, per, weight and ordered (None if not set), and concurrency_used and\n"   \
    "rate_used (None for a prefix, whose groups are counted separately). The key unreadable\n"   \
    "is True if the limit is damaged or was written by a later version."
#define DOC_QUEUES "queues($self, /)\n--\n\nReturns the sorted names of the store's queues."
#define DOC_COUNTERS             \
    "counters($self, /)\n--\n\n" \
    "Returns this object's local counters as a dict, without accessing the store."
#define DOC_FIND                 \
    "find($self, /, id)\n--\n\n" \
    "Returns the JobInfo of the job with this id, or None if it does not exist."
#define DOC_JOBS                                                                              \
    "jobs($self, /, queue, state, limit=50, after=None)\n--\n\n"                              \
    "Returns up to `limit` (1 to 1000) JobInfos for one queue and state, in run order. For\n" \
    "the next page, pass the last job's cursor as `after`."
#define DOC_DEAD                                                                             \
    "dead($self, /, " FILTER ", limit=50, after=None)\n--\n\n"                               \
    "Returns up to `limit` (1 to 1000) JobInfos of dead jobs, newest first. older_than is\n" \
    "in seconds since the job died. For the next page, pass the last job's cursor as\n"      \
    "`after`."
#define DOC_RETRY                                                                                  \
    "retry($self, /, ids=None, *, " FILTER ", all=False, dry_run=False, fresh=False)\n--\n\n"      \
    "Requeues dead jobs, resets their counters and returns their number. They keep their stored\n" \
    "steps and signals unless `fresh` is set.\n\n" BY_IDS_OR_FILTER
#define DOC_FORGET                                                                \
    "forget($self, /, ids=None, *, " FILTER ", all=False, dry_run=False)\n--\n\n" \
    "Deletes dead jobs and returns their number.\n\n" BY_IDS_OR_FILTER
#define DOC_PRUNE                                                                              \
    "prune($self, /, dry_run=False, older_than=None)\n--\n\n"                                  \
    "Deletes finished jobs whose retention has expired, and dead jobs older than older_than\n" \
    "seconds. Returns the number of dead jobs deleted. dry_run only counts them."
#define DOC_PAUSE                                                                           \
    "pause($self, /, queue=None, ttl=0)\n--\n\n"                                            \
    "Stops workers from reserving jobs of the queue, or of all queues if it is None. The\n" \
    "pause lasts until resume(), or for ttl seconds if ttl is not 0. Jobs can still be\n"   \
    "pushed."
#define DOC_RESUME                         \
    "resume($self, /, queue=None)\n--\n\n" \
    "Ends the pause of one queue, or the global pause if queue is None."
#define DOC_RESTART_WORKERS                                                                      \
    "restart_workers($self, /, queue=None, name=None)\n--\n\n"                                   \
    "Asks the running workers to restart: all, or those that serve `queue` and have `name`.\n\n" \
    "They finish their jobs and exit with code 0, so that their process manager starts them\n"   \
    "again. A worker with rolling_restart starts the new code itself."
#define DOC_CANCEL                                                                          \
    "cancel($self, /, id, hard=False)\n--\n\n"                                              \
    "Cancels a job. Returns False if no waiting or running job has this id.\n\n"            \
    "A waiting job becomes dead with the reason 'cancelled'. For a running job,\n"          \
    "Job.is_cancelled() starts to return True; hard=True also interrupts it, in the same\n" \
    "way as a timeout."
#define DOC_PAUSE_SCHEDULE                                                                     \
    "pause_schedule($self, /, name)\n--\n\n"                                                   \
    "Stops a schedule from pushing jobs. The runs that fall into the pause are not made up.\n" \
    "Raises NotFound if there is no such schedule."
#define DOC_RESUME_SCHEDULE                   \
    "resume_schedule($self, /, name)\n--\n\n" \
    "Makes a paused schedule continue with its next run. Raises NotFound if there is none."
#define DOC_RUN_SCHEDULE                                                                        \
    "run_schedule($self, /, name)\n--\n\n"                                                      \
    "Pushes a schedule's job now, even if the schedule is paused, and returns its id. If\n"     \
    "overlap='skip' prevents the push, returns the id of the existing job. The next run does\n" \
    "not change. Raises NotFound or QueueFull."
#define DOC_REMOVE_SCHEDULE                   \
    "remove_schedule($self, /, name)\n--\n\n" \
    "Removes a schedule, but not the jobs that it has pushed. Returns False if there was none."
#define DOC_SCHEDULES                                                                              \
    "schedules($self, /, queue=None)\n--\n\n"                                                      \
    "Returns a dict for each schedule of one queue or of all queues, with the keys name, queue,\n" \
    "job, cron, timezone, every (seconds), missed, overlap, declared, paused, next_run_at,\n"      \
    "last_run_at, skipped_runs and held. held is None, or why a due run has not been pushed:\n"    \
    "'queue_paused', 'queue_full', 'not_declared', 'unknown_timezone', 'key_locked', 'moving'\n"   \
    "or 'unreadable'."
#define DOC_NEXT_RUNS                                                                          \
    "next_runs($self, /, name, count=5)\n--\n\n"                                               \
    "Returns the times of a schedule's next runs (1 to 1000) in UTC, or [] if it is paused.\n" \
    "Raises NotFound if there is no such schedule."
#define DOC_CLEAR                    \
    "clear($self, /, queue)\n--\n\n" \
    "Deletes the ready, delayed and blocked jobs of a queue and returns their number."
#define DOC_WORKERS                                                                               \
    "workers($self, /)\n--\n\n"                                                                   \
    "Returns a dict for each live worker, with the keys id, host, pid, name, queues, handlers,\n" \
    "processes, running and reserved (numbers of jobs), started_at and lease_expires_at\n"        \
    "(datetimes), and lease (seconds)."
#define DOC_DOCTOR                                                                            \
    "doctor($self, /, audit=False)\n--\n\n"                                                   \
    "Checks the store's configuration, the connection and the workers.\n\n"                   \
    "Returns a dict per finding with severity ('ok', 'note' or 'problem'), check (a stable\n" \
    "name), text and advice (or None). An unusable store is reported as a finding.\n"         \
    "audit=True also verifies that every job is in exactly one state; workers can keep\n"     \
    "running."
#define DOC_MIGRATE             \
    "migrate($self, /)\n--\n\n" \
    "Creates or updates the schema. Does nothing if it is up to date."
#define DOC_CLOSE "close($self, /)\n--\n\nCloses the connection; the next call opens it again."
#define DOC_PING             \
    "ping($self, /)\n--\n\n" \
    "Returns the round-trip time to the store in seconds."

#endif

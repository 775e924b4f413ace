/* This is a generated file, edit the .stub.php file instead.
 * Stub hash: fa7bb1daaebc6f32fd688bf9d964025e8bc4c0db */

ZEND_BEGIN_ARG_INFO_EX(arginfo_class_JobQueue_Queue___construct, 0, 0, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, dsn, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, options, IS_ARRAY, 0, "[]")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_push, 0, 1, IS_STRING, 0)
	ZEND_ARG_TYPE_MASK(0, job, MAY_BE_STRING|MAY_BE_OBJECT, NULL)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, payload, IS_MIXED, 0, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_MASK(0, delay, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
	ZEND_ARG_OBJ_INFO_WITH_DEFAULT_VALUE(0, at, DateTimeInterface, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, priority, IS_LONG, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, id, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, version, IS_LONG, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, unique, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, tries, IS_LONG, 1, "null")
	ZEND_ARG_TYPE_MASK(0, timeout, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_MASK(0, backoff, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_ARRAY|MAY_BE_STRING|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, context, IS_ARRAY, 0, "[]")
	ZEND_ARG_VARIADIC_TYPE_INFO(0, options, IS_MIXED, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_OBJ_INFO_EX(arginfo_class_JobQueue_Queue_using, 0, 1, JobQueue\\Queue, 0)
	ZEND_ARG_OBJ_TYPE_MASK(0, connection, PDO, MAY_BE_CALLABLE, NULL)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, inTransaction, IS_CALLABLE, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_usesDatabase, 0, 1, _IS_BOOL, 0)
	ZEND_ARG_TYPE_INFO(0, dsn, IS_STRING, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_pushMany, 0, 1, IS_ARRAY, 0)
	ZEND_ARG_OBJ_TYPE_MASK(0, jobs, Traversable, MAY_BE_ARRAY, NULL)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, onChunk, IS_CALLABLE, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_batch, 0, 1, IS_STRING, 0)
	ZEND_ARG_OBJ_TYPE_MASK(0, jobs, Traversable, MAY_BE_ARRAY, NULL)
	ZEND_ARG_TYPE_MASK(0, then, MAY_BE_STRING|MAY_BE_ARRAY|MAY_BE_OBJECT|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_MASK(0, catch, MAY_BE_STRING|MAY_BE_ARRAY|MAY_BE_OBJECT|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_MASK(0, finally, MAY_BE_STRING|MAY_BE_ARRAY|MAY_BE_OBJECT|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, onFailure, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_MASK(0, keepFor, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, id, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, idempotent, _IS_BOOL, 1, "null")
ZEND_END_ARG_INFO()

#define arginfo_class_JobQueue_Queue_chain arginfo_class_JobQueue_Queue_batch

#define arginfo_class_JobQueue_Queue_graph arginfo_class_JobQueue_Queue_batch

ZEND_BEGIN_ARG_WITH_RETURN_OBJ_INFO_EX(arginfo_class_JobQueue_Queue_findFlow, 0, 1, JobQueue\\FlowInfo, 1)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_flows, 0, 0, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, limit, IS_LONG, 0, "50")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, after, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_flowMembers, 0, 1, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, state, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, limit, IS_LONG, 0, "50")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, after, IS_LONG, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_flowResult, 0, 1, IS_MIXED, 0)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
	ZEND_ARG_TYPE_MASK(0, key, MAY_BE_STRING|MAY_BE_LONG|MAY_BE_NULL, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_OBJ_INFO_EX(arginfo_class_JobQueue_Queue_reserve, 0, 0, JobQueue\\Job, 1)
	ZEND_ARG_TYPE_MASK(0, queues, MAY_BE_ARRAY|MAY_BE_STRING, "[]")
	ZEND_ARG_TYPE_MASK(0, lease, MAY_BE_LONG|MAY_BE_DOUBLE, "30")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_OBJ_INFO_EX(arginfo_class_JobQueue_Queue_stats, 0, 1, JobQueue\\Stats, 0)
	ZEND_ARG_TYPE_INFO(0, queue, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, minutes, IS_LONG, 0, "60")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_allStats, 0, 0, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, minutes, IS_LONG, 0, "0")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_counters, 0, 0, IS_ARRAY, 0)
ZEND_END_ARG_INFO()

#define arginfo_class_JobQueue_Queue_queues arginfo_class_JobQueue_Queue_counters

ZEND_BEGIN_ARG_WITH_RETURN_OBJ_INFO_EX(arginfo_class_JobQueue_Queue_find, 0, 1, JobQueue\\JobInfo, 1)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_wait, 0, 2, IS_MIXED, 0)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
	ZEND_ARG_TYPE_MASK(0, timeout, MAY_BE_LONG|MAY_BE_DOUBLE, NULL)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_jobs, 0, 2, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO(0, queue, IS_STRING, 0)
	ZEND_ARG_OBJ_INFO(0, state, JobQueue\\State, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, limit, IS_LONG, 0, "50")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, after, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_dead, 0, 0, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, name, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, reason, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_MASK(0, olderThan, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, limit, IS_LONG, 0, "50")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, after, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_retry, 0, 0, IS_LONG, 0)
	ZEND_ARG_TYPE_MASK(0, ids, MAY_BE_ARRAY|MAY_BE_STRING|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, name, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, reason, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_MASK(0, olderThan, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, all, _IS_BOOL, 0, "false")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, dryRun, _IS_BOOL, 0, "false")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, fresh, _IS_BOOL, 0, "false")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_forget, 0, 0, IS_LONG, 0)
	ZEND_ARG_TYPE_MASK(0, ids, MAY_BE_ARRAY|MAY_BE_STRING|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, name, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, reason, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_MASK(0, olderThan, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, all, _IS_BOOL, 0, "false")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, dryRun, _IS_BOOL, 0, "false")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_prune, 0, 0, IS_LONG, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, dryRun, _IS_BOOL, 0, "false")
	ZEND_ARG_TYPE_MASK(0, olderThan, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_cancel, 0, 1, _IS_BOOL, 0)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, hard, _IS_BOOL, 0, "false")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_signal, 0, 2, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, name, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, value, IS_MIXED, 0, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, key, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_steps, 0, 1, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO(0, id, IS_STRING, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_clear, 0, 1, IS_LONG, 0)
	ZEND_ARG_TYPE_INFO(0, queue, IS_STRING, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_setCapacity, 0, 2, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO(0, queue, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, n, IS_LONG, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_limit, 0, 1, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO(0, queue, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, group, IS_STRING, 1, "null")
	ZEND_ARG_VARIADIC_TYPE_INFO(0, options, IS_MIXED, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_removeLimit, 0, 1, _IS_BOOL, 0)
	ZEND_ARG_TYPE_INFO(0, queue, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, group, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_limits, 0, 0, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_schedule, 0, 2, _IS_BOOL, 0)
	ZEND_ARG_TYPE_INFO(0, name, IS_STRING, 0)
	ZEND_ARG_TYPE_MASK(0, job, MAY_BE_STRING|MAY_BE_OBJECT, NULL)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, payload, IS_MIXED, 0, "null")
	ZEND_ARG_VARIADIC_TYPE_INFO(0, options, IS_MIXED, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_pauseSchedule, 0, 1, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO(0, name, IS_STRING, 0)
ZEND_END_ARG_INFO()

#define arginfo_class_JobQueue_Queue_resumeSchedule arginfo_class_JobQueue_Queue_pauseSchedule

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_runSchedule, 0, 1, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, name, IS_STRING, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_removeSchedule, 0, 1, _IS_BOOL, 0)
	ZEND_ARG_TYPE_INFO(0, name, IS_STRING, 0)
ZEND_END_ARG_INFO()

#define arginfo_class_JobQueue_Queue_schedules arginfo_class_JobQueue_Queue_limits

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_nextRuns, 0, 1, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO(0, name, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, count, IS_LONG, 0, "5")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_previewSchedule, 0, 0, IS_ARRAY, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, cron, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_MASK(0, every, MAY_BE_LONG|MAY_BE_DOUBLE|MAY_BE_NULL, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, timezone, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, count, IS_LONG, 0, "5")
	ZEND_ARG_OBJ_INFO_WITH_DEFAULT_VALUE(0, after, DateTimeInterface, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_pause, 0, 0, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_MASK(0, ttl, MAY_BE_LONG|MAY_BE_DOUBLE, "0")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_resume, 0, 0, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_isPaused, 0, 1, _IS_BOOL, 0)
	ZEND_ARG_TYPE_INFO(0, queue, IS_STRING, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_restartWorkers, 0, 0, IS_VOID, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, queue, IS_STRING, 1, "null")
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, name, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_restartVersion, 0, 0, IS_LONG, 0)
	ZEND_ARG_TYPE_INFO_WITH_DEFAULT_VALUE(0, name, IS_STRING, 1, "null")
ZEND_END_ARG_INFO()

#define arginfo_class_JobQueue_Queue_workers arginfo_class_JobQueue_Queue_counters

#define arginfo_class_JobQueue_Queue_doctor arginfo_class_JobQueue_Queue_counters

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_on, 0, 2, IS_STATIC, 0)
	ZEND_ARG_TYPE_INFO(0, event, IS_STRING, 0)
	ZEND_ARG_TYPE_INFO(0, listener, IS_CALLABLE, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_advanceTime, 0, 1, IS_VOID, 0)
	ZEND_ARG_TYPE_MASK(0, seconds, MAY_BE_LONG|MAY_BE_DOUBLE, NULL)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_migrate, 0, 0, IS_VOID, 0)
ZEND_END_ARG_INFO()

ZEND_BEGIN_ARG_WITH_RETURN_TYPE_INFO_EX(arginfo_class_JobQueue_Queue_ping, 0, 0, IS_DOUBLE, 0)
ZEND_END_ARG_INFO()


ZEND_METHOD(JobQueue_Queue, __construct);
ZEND_METHOD(JobQueue_Queue, push);
ZEND_METHOD(JobQueue_Queue, using);
ZEND_METHOD(JobQueue_Queue, usesDatabase);
ZEND_METHOD(JobQueue_Queue, pushMany);
ZEND_METHOD(JobQueue_Queue, batch);
ZEND_METHOD(JobQueue_Queue, chain);
ZEND_METHOD(JobQueue_Queue, graph);
ZEND_FUNCTION(jobqueue_administer);
ZEND_METHOD(JobQueue_Queue, reserve);
ZEND_METHOD(JobQueue_Queue, counters);
ZEND_METHOD(JobQueue_Queue, wait);
ZEND_METHOD(JobQueue_Queue, signal);
ZEND_METHOD(JobQueue_Queue, schedule);
ZEND_METHOD(JobQueue_Queue, previewSchedule);
ZEND_METHOD(JobQueue_Queue, on);


static const zend_function_entry class_JobQueue_Queue_methods[] = {
	ZEND_ME(JobQueue_Queue, __construct, arginfo_class_JobQueue_Queue___construct, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, push, arginfo_class_JobQueue_Queue_push, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, using, arginfo_class_JobQueue_Queue_using, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, usesDatabase, arginfo_class_JobQueue_Queue_usesDatabase, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, pushMany, arginfo_class_JobQueue_Queue_pushMany, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, batch, arginfo_class_JobQueue_Queue_batch, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, chain, arginfo_class_JobQueue_Queue_chain, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, graph, arginfo_class_JobQueue_Queue_graph, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(findFlow, jobqueue_administer, arginfo_class_JobQueue_Queue_findFlow, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(flows, jobqueue_administer, arginfo_class_JobQueue_Queue_flows, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(flowMembers, jobqueue_administer, arginfo_class_JobQueue_Queue_flowMembers, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(flowResult, jobqueue_administer, arginfo_class_JobQueue_Queue_flowResult, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, reserve, arginfo_class_JobQueue_Queue_reserve, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(stats, jobqueue_administer, arginfo_class_JobQueue_Queue_stats, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(allStats, jobqueue_administer, arginfo_class_JobQueue_Queue_allStats, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, counters, arginfo_class_JobQueue_Queue_counters, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(queues, jobqueue_administer, arginfo_class_JobQueue_Queue_queues, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(find, jobqueue_administer, arginfo_class_JobQueue_Queue_find, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, wait, arginfo_class_JobQueue_Queue_wait, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(jobs, jobqueue_administer, arginfo_class_JobQueue_Queue_jobs, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(dead, jobqueue_administer, arginfo_class_JobQueue_Queue_dead, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(retry, jobqueue_administer, arginfo_class_JobQueue_Queue_retry, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(forget, jobqueue_administer, arginfo_class_JobQueue_Queue_forget, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(prune, jobqueue_administer, arginfo_class_JobQueue_Queue_prune, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(cancel, jobqueue_administer, arginfo_class_JobQueue_Queue_cancel, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, signal, arginfo_class_JobQueue_Queue_signal, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(steps, jobqueue_administer, arginfo_class_JobQueue_Queue_steps, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(clear, jobqueue_administer, arginfo_class_JobQueue_Queue_clear, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(setCapacity, jobqueue_administer, arginfo_class_JobQueue_Queue_setCapacity, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(limit, jobqueue_administer, arginfo_class_JobQueue_Queue_limit, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(removeLimit, jobqueue_administer, arginfo_class_JobQueue_Queue_removeLimit, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(limits, jobqueue_administer, arginfo_class_JobQueue_Queue_limits, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, schedule, arginfo_class_JobQueue_Queue_schedule, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(pauseSchedule, jobqueue_administer, arginfo_class_JobQueue_Queue_pauseSchedule, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(resumeSchedule, jobqueue_administer, arginfo_class_JobQueue_Queue_resumeSchedule, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(runSchedule, jobqueue_administer, arginfo_class_JobQueue_Queue_runSchedule, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(removeSchedule, jobqueue_administer, arginfo_class_JobQueue_Queue_removeSchedule, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(schedules, jobqueue_administer, arginfo_class_JobQueue_Queue_schedules, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(nextRuns, jobqueue_administer, arginfo_class_JobQueue_Queue_nextRuns, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, previewSchedule, arginfo_class_JobQueue_Queue_previewSchedule, ZEND_ACC_PUBLIC|ZEND_ACC_STATIC)
	ZEND_ME_MAPPING(pause, jobqueue_administer, arginfo_class_JobQueue_Queue_pause, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(resume, jobqueue_administer, arginfo_class_JobQueue_Queue_resume, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(isPaused, jobqueue_administer, arginfo_class_JobQueue_Queue_isPaused, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(restartWorkers, jobqueue_administer, arginfo_class_JobQueue_Queue_restartWorkers, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(restartVersion, jobqueue_administer, arginfo_class_JobQueue_Queue_restartVersion, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(workers, jobqueue_administer, arginfo_class_JobQueue_Queue_workers, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(doctor, jobqueue_administer, arginfo_class_JobQueue_Queue_doctor, ZEND_ACC_PUBLIC)
	ZEND_ME(JobQueue_Queue, on, arginfo_class_JobQueue_Queue_on, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(advanceTime, jobqueue_administer, arginfo_class_JobQueue_Queue_advanceTime, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(migrate, jobqueue_administer, arginfo_class_JobQueue_Queue_migrate, ZEND_ACC_PUBLIC)
	ZEND_ME_MAPPING(ping, jobqueue_administer, arginfo_class_JobQueue_Queue_ping, ZEND_ACC_PUBLIC)
	ZEND_FE_END
};

static zend_class_entry *register_class_JobQueue_Queue(void)
{
	zend_class_entry ce, *class_entry;

	INIT_NS_CLASS_ENTRY(ce, "JobQueue", "Queue", class_JobQueue_Queue_methods);
	class_entry = zend_register_internal_class_ex(&ce, NULL);
	class_entry->ce_flags |= ZEND_ACC_FINAL|ZEND_ACC_NO_DYNAMIC_PROPERTIES|ZEND_ACC_NOT_SERIALIZABLE;


	zend_add_parameter_attribute(zend_hash_str_find_ptr(&class_entry->function_table, "__construct", sizeof("__construct") - 1), 0, ZSTR_KNOWN(ZEND_STR_SENSITIVEPARAMETER), 0);

	zend_add_parameter_attribute(zend_hash_str_find_ptr(&class_entry->function_table, "usesdatabase", sizeof("usesdatabase") - 1), 0, ZSTR_KNOWN(ZEND_STR_SENSITIVEPARAMETER), 0);

	return class_entry;
}

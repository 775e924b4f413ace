/* SPDX-License-Identifier: MIT
 *
 * Runs a finished job again as a new job, and retries a job with edited arguments. See "Reruns" and
 * "Edited arguments" in doc/internals/rules/.
 *
 * The functions take a job from jobq_queue_find_recent. Some jobs cannot be rerun or edited, for
 * example because their payload was not kept. The functions then return a "refusal":
 * JOBQ_EUNSUPPORTED, with a message that has the reason and the remedy. Like its queue handle, a
 * job belongs to one thread.
 */
#ifndef JOBQUEUE_SYS_RERUN_H
#define JOBQUEUE_SYS_RERUN_H

#include <jobqueue/inspect.h>

JOBQ_BEGIN_DECLS

/* New values for a job's arguments, in a rerun or a retry (jobq_action). A zeroed
 * struct changes nothing. */
typedef struct jobq_edit {
    /* Each is "NAME=VALUE", which converts the value to the argument's current type, or
     * "NAME:=JSON", which can also change the type, as in "limit:=null". */
    const char *const *assignments;
    size_t assignment_count;
    /* NULL, or an edited result of jobq_info_editable_arguments. */
    const char *json;
    size_t json_length;
} jobq_edit;

/* Returns the id of the job of which this one is a rerun (borrowed, not NUL-terminated), or NULL.
 * @since 0.1 */
JOBQ_API const char *jobq_info_rerun_of(const jobq_info *job, size_t *n_out);
/* Checks whether the job can be rerun, and returns 0 or a refusal. It does not check whether
 * another job holds the job's unique key. @since 0.1 */
JOBQ_API int jobq_info_check_rerun(const jobq_info *job);
/* Checks whether a dead job would run if it were retried. Unlike a dry run, this takes no locks,
 * and ignores unique keys. Returns 0, JOBQ_EINVAL with the reason, or a store error. @since 0.1 */
JOBQ_API int jobq_queue_check_retry(jobq_queue *queue, const jobq_info *job);
/* Is told of an argument that an editor does not show, because it is hidden or else too long. */
typedef void jobq_omission_visitor(void *user_data, const char *name, bool is_hidden);
/* Gets the arguments that can be edited as a JSON object, whatever the job's state, and passes the
 * others to `on_omitted`. Free *json_out with jobq_text_free. Returns 0, a refusal or JOBQ_ENOMEM.
 * @since 0.1 */
JOBQ_API int jobq_info_editable_arguments(const jobq_info *job, jobq_omission_visitor *on_omitted,
                                          void *user_data, char **json_out);

/* Pushes a copy of a done or dead job, and writes its id. `key` is NULL or an idempotency key: a
 * further call with the same job and key pushes nothing, and writes the same id (rule F16). Returns
 * 0, a refusal, JOBQ_EINVAL for an invalid edit, JOBQ_EFULL or a store error. @since 0.1 */
JOBQ_API int jobq_queue_rerun(jobq_queue *queue, const jobq_info *job, const jobq_edit *edit,
                              const char *key, char id_out[JOBQ_ID_SIZE]);

JOBQ_END_DECLS
#endif

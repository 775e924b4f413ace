/* SPDX-License-Identifier: MIT
 *
 * The commands signal, retry --fresh and show for a job with durable steps (rules S7, S9). This is
 * a C program, because the handlers of `work --exec` cannot run steps.
 */
#include "harness/harness.h"

#include <jobqueue/jobqueue.h>
#include <jobqueue/sys/attempt.h>
#include <jobqueue/sys/console.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static jobq_queue *queue;
static jobq_job *job;
static jobq_step step;
static char dsn[600], output[8192];

static void reserve(void)
{
    assert_int_equal(jobq_queue_reserve(queue, &(const char *){"default"}, 1, 30000, &job), 1);
}

static void settle(int (*outcome)(jobq_job *))
{
    assert_ok(outcome(job));
    jobq_job_free(job);
}

/* Runs a command, whose arguments are separated by spaces. `output` gets stdout and stderr. */
static void run(int exit_code, const char *command)
{
    const jobq_console console = {.size = sizeof(console), .program = "jobqueue"};
    const int out = dup(STDOUT_FILENO), err = dup(STDERR_FILENO);
    char line[800], *argv[10] = {0}, *rest;
    FILE *file = tmpfile();
    int argc = 0, code;

    assert_non_null(file);
    snprintf(line, sizeof(line), "jobqueue %s", command);
    for (char *word = strtok_r(line, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
        argv[argc++] = word;
    snprintf(output, sizeof(output), "--dsn=%s", dsn);
    argv[argc++] = output;
    fflush(stdout);
    dup2(fileno(file), STDOUT_FILENO);
    dup2(fileno(file), STDERR_FILENO);
    code = jobq_console_main(&console, argc, argv);
    fflush(stdout);
    dup2(out, STDOUT_FILENO);
    dup2(err, STDERR_FILENO);
    close(out);
    close(err);
    assert_int_equal(fseek(file, 0, SEEK_SET), 0);
    output[fread(output, 1, sizeof(output) - 1, file)] = '\0';
    fclose(file);
    if (code != exit_code)
        fail_msg("%s exited with %d: %s", command, code, output);
}

static void assert_output(const char *text)
{
    if (!strstr(output, text))
        fail_msg("\"%s\" is not in: %s", text, output);
}

/* Leaves the job "j" reserved, with one stored step. */
static int set_up(void **state)
{
    static int stores;

    (void)state;
    snprintf(dsn, sizeof(dsn), "sqlite:%s/steps-%d.db", jobq_test_tmpdir(), stores++);
    run(0, "push order --id=j");
    assert_ok(jobq_queue_new(dsn, NULL, &queue));
    reserve();
    assert_ok(jobq_job_step_begin(job, "charge", NULL, &step));
    return jobq_job_step_done(job, &step, (jobq_step_value){"[42]", 4, JOBQ_FORMAT_JSON});
}

static int tear_down(void **state)
{
    (void)state;
    jobq_queue_free(queue);
    return 0;
}

static void test_show_lists_steps_and_signal_ends_the_wait(void **state)
{
    (void)state;
    assert_ok(jobq_job_wait_for_any(job, (const char *[]){"approved"}, 1, 60000, &step, NULL));
    settle(jobq_job_done);
    run(0, "show j");
    assert_output("waiting    for the signal \"approved\" until 2");
    assert_output("charge    function  done");
    assert_output("s  [42]");
    run(0, "show j --json");
    assert_output("\"value\":[42]");
    assert_output("\"waiting_for\":{\"name\":\"approved\",\"kind\":\"signal\",\"due_at\":\"2");
    run(2, "signal j approved {");
    run(1, "signal nobody approved");
    assert_output("job \"nobody\" does not exist");
    run(0, "signal j approved {\"by\":7}");
    assert_output("j: signal \"approved\" sent");
    run(0, "signal j other --json --key=event");
    assert_output("{\"id\":\"j\",\"signal\":\"other\",\"ok\":true}");
    run(0, "signal nobody other --key=event");
    assert_output("came after the job had ended");
    reserve();
    assert_ok(jobq_job_wait_for_any(job, (const char *[]){"approved"}, 1, 60000, &step, NULL));
    run(0, "show j --json");
    assert_output("\"value\":{\"by\":7}");
    assert_output("\"name\":\"other\",\"occurrence\":0,\"kind\":\"signal\"");
    assert_output("\"waiting_for\":null");
    settle(jobq_job_done);
}

/* Rule F7. */
static void test_jobs_names_the_signals_and_filters_by_one(void **state)
{
    const char *const names[] = {"approved", "declined"};

    (void)state;
    assert_ok(jobq_job_wait_for_any(job, names, 2, -1, &step, NULL));
    settle(jobq_job_done);
    run(0, "push other --delay=1h");
    run(0, "jobs default --signal=declined");
    assert_output("WAITING FOR");
    assert_output("signal approved, declined");
    assert_null(strstr(output, "other"));
    run(0, "jobs --signal=* --json");
    assert_output("\"waiting_for\":{\"name\":\"approved, declined\",\"kind\":\"signal\","
                  "\"due_at\":null,\"flow_id\":null}");
    run(1, "jobs --signal=approve");
    run(0, "jobs --name=other");
    assert_null(strstr(output, "WAITING FOR"));
}

/* Rule F7. */
static void test_actions_refuse_the_filter_signal(void **state)
{
    static const char *const commands[] = {"cancel --all --signal=a", "delete --all --signal=a",
                                           "retry --all --signal=a",
                                           "move --all --signal=a --to=other"};

    (void)state;
    settle(jobq_job_fail);
    for (size_t i = 0; i < sizeof(commands) / sizeof(*commands); i++) {
        run(2, commands[i]);
        assert_output("--signal");
    }
}

static void test_job_with_steps_is_not_exported(void **state)
{
    (void)state;
    run(2, "show j --raw --json");
    assert_output("it would repeat its stored steps");
    settle(jobq_job_done);
}

static void test_show_names_the_flow_of_a_call(void **state)
{
    jobq_message *m = jobq_message_new();
    jobq_step child;

    (void)state;
    assert_ok(jobq_message_set_name(m, "label", strlen("label")));
    assert_ok(jobq_job_call(
        job, "print", &(jobq_call){.messages = &m, .count = 1, .timeout_ms = -1}, &step, &child));
    jobq_message_free(m);
    settle(jobq_job_done);
    run(0, "show j");
    assert_output("waiting    for the child jobs of \"print\" (flow");
    assert_null(strstr(output, "available"));
    run(0, "show j --json");
    assert_output("\"waiting_for\":{\"name\":\"print\",\"kind\":\"call\"");
    run(0, "jobs --state=delayed");
    assert_output("child jobs");
    run(0, "flows --json"); /* rule S11 */
    assert_output("\"flows\":[]");
}

/* Rule S11. */
static void test_call_with_several_child_jobs_is_listed_as_a_flow(void **state)
{
    jobq_message *m[] = {jobq_message_new(), jobq_message_new()};
    jobq_step children[2];

    (void)state;
    for (size_t i = 0; i < 2; i++)
        assert_ok(jobq_message_set_name(m[i], "label", strlen("label")));
    assert_ok(jobq_job_call(job, "print", &(jobq_call){.messages = m, .count = 2, .timeout_ms = -1},
                            &step, children));
    for (size_t i = 0; i < 2; i++)
        jobq_message_free(m[i]);
    settle(jobq_job_done);
    run(0, "flows --json");
    assert_output("\"name\":\"order\"");
}

static void test_retry_keeps_steps_unless_it_is_fresh(void **state)
{
    (void)state;
    settle(jobq_job_fail);
    run(0, "retry j --fresh --dry-run");
    run(0, "retry j");
    run(0, "show j");
    assert_output("charge");
    run(0, "cancel j");
    run(0, "retry --reason=cancelled --fresh");
    run(0, "show j --json");
    assert_output("\"steps\":[]");
}

static void begin_shipping(jobq_step_state expected)
{
    assert_ok(jobq_job_step_begin_with_undo(job, "ship", NULL, &step));
    assert_int_equal(step.state, expected);
}

static void begin_undo(void)
{
    reserve();
    assert_ok(jobq_job_step_begin(job, "charge", NULL, &step));
    begin_shipping(JOBQ_STEP_UNDO);
}

static int fail_without_undos(jobq_job *failing)
{
    return jobq_attempt_fail(failing, NULL, /* undo */ false);
}

/* Leaves the job dead, with the undo of "ship" pending. */
static void die_while_shipping(void)
{
    begin_shipping(JOBQ_STEP_RUNNING);
    settle(fail_without_undos);
}

static void test_show_names_the_running_step_and_its_key(void **state)
{
    char key[JOBQ_STEP_KEY_SIZE];

    (void)state;
    run(0, "show j");
    assert_output("running    no step is reported; the last one was stored at 2");
    begin_shipping(JOBQ_STEP_RUNNING);
    assert_ok(jobq_job_step_key(job, &step, key));
    run(0, "show j");
    assert_output("running    the step \"ship\" since 2");
    assert_output(key);
    run(0, "cancel j");
    run(0, "show j");
    assert_output("running, undo pending");
    settle(jobq_job_fail);
}

static void test_dead_job_with_pending_undos_is_undone_by_cancel(void **state)
{
    (void)state;
    die_while_shipping();
    run(0, "show j");
    assert_output("has not been undone; these steps may still be in effect: \"ship\"\n");
    assert_output("`jobqueue cancel j` undoes it");
    assert_null(strstr(output, "running"));
    run(0, "cancel j");
    assert_output("1 cancelled (a worker must still stop or undo 1)");
    begin_undo();
    run(0, "show j");
    assert_output("the job is being undone");
    assert_output("running    the undo of \"ship\"");
    assert_output("function  unfinished, undo pending");
    assert_ok(jobq_job_step_done(job, &step, (jobq_step_value){0}));
    settle(jobq_job_done);
    run(0, "show j");
    assert_output("the job was undone\n           `jobqueue retry j` begins again");
    run(0, "retry j");
    run(0, "show j --json");
    assert_output("\"undo\":null");
}

static void test_failed_undo_is_reported_with_its_remedy(void **state)
{
    (void)state;
    die_while_shipping();
    run(0, "cancel j");
    begin_undo();
    assert_ok(jobq_job_step_failed(job, &step,
                                   &(jobq_exception){.traits = JOBQ_EXCEPTION_NOT_RETRYABLE},
                                   (jobq_step_value){0}, NULL));
    settle(jobq_job_done);
    run(0, "show j");
    assert_output("an undo failed; these steps may still be in effect: \"ship\"\n");
    assert_output("`jobqueue retry j` continues the undoing");
    run(0, "jobs --state=dead --reason=undo_failed");
    assert_output("an undo failed in 1 of these jobs");
}

static void test_undo_of_a_discarded_step_is_still_named(void **state)
{
    (void)state;
    die_while_shipping();
    run(0, "retry j --fresh");
    run(0, "show j --json");
    assert_output("\"undo\":{\"state\":\"pending\",\"pending\":1,\"steps\":[\"ship\"]}");
}

/* Rule F2. A parent whose child job has failed has this reason, and a retry is its remedy. */
static void test_not_retryable_is_said_to_allow_a_manual_retry(void **state)
{
    const jobq_exception error = {.traits = JOBQ_EXCEPTION_NOT_RETRYABLE};

    (void)state;
    jobq_job_set_exception(job, &error);
    assert_ok(jobq_job_settle(job, JOBQ_OUTCOME_NOT_RETRYABLE, -1));
    jobq_job_free(job);
    run(0, "show j");
    assert_output("dead (not_retryable), which rules out only automatic retries");
    run(0, "jobs --state=dead");
    assert_output("not_retryable rules out only automatic retries, not `jobqueue retry`");
    run(0, "retry j");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_show_lists_steps_and_signal_ends_the_wait),
        TEST(test_jobs_names_the_signals_and_filters_by_one),
        TEST(test_actions_refuse_the_filter_signal),
        TEST(test_job_with_steps_is_not_exported),
        TEST(test_show_names_the_flow_of_a_call),
        TEST(test_call_with_several_child_jobs_is_listed_as_a_flow),
        TEST(test_retry_keeps_steps_unless_it_is_fresh),
        TEST(test_show_names_the_running_step_and_its_key),
        TEST(test_dead_job_with_pending_undos_is_undone_by_cancel),
        TEST(test_failed_undo_is_reported_with_its_remedy),
        TEST(test_undo_of_a_discarded_step_is_still_named),
        TEST(test_not_retryable_is_said_to_allow_a_manual_retry),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

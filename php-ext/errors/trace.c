/* SPDX-License-Identifier: MIT
 *
 * Shows where a job was when its process was killed or had a fatal error.
 *
 * The dying process writes its stack as text, by following PHP's call frames. It cannot use
 * debug_backtrace(), which allocates: the memory may be exhausted, or a signal may have interrupted
 * the allocator. Another process later parses that text into the trace of an exception, so that
 * failure hooks and error trackers see the original location.
 */
#include "php_jobqueue.h"

enum { FRAMES_MAX = 500 };

static bool is_user_code(const zend_execute_data *frame)
{
    return frame && frame->func && ZEND_USER_CODE(frame->func->type) && frame->opline;
}

/* Returns the line that a frame is executing. While an exception unwinds the frame, its instruction
 * has no line, and PHP supplies that of the throw. */
static uint32_t line_of(const zend_execute_data *frame)
{
    return frame->opline->lineno ? frame->opline->lineno : zend_get_executed_lineno();
}

/* Writes "Mailer->send", or "require" for the top-level code of an included file. */
static void format_function(const zend_execute_data *frame, char *out, size_t size)
{
    const zend_string *name = frame->func->common.function_name;
    const zend_class_entry *scope = name ? frame->func->common.scope : NULL;
    const char *separator = Z_TYPE(frame->This) == IS_OBJECT ? "->" : "::";
    snprintf(out, size, "%s%s%s", scope ? ZSTR_VAL(scope->name) : "", scope ? separator : "",
             name ? ZSTR_VAL(name) : "require");
}

/* Fills the zeroed `out` with the innermost file:line and function, and with the stack in the
 * format of getTraceAsString(). As there, each line has a function and the place from which it was
 * called. */
void php_jobq_trace_write(jobq_trace *out)
{
    const zend_execute_data *frame = EG(current_execute_data);
    char *cursor = out->text;
    char function[sizeof(out->function)];
    const char *const end = out->text + sizeof(out->text);
    int lines_written = 0;
    for (int i = 0; frame && i < FRAMES_MAX; i++, frame = frame->prev_execute_data) {
        const zend_execute_data *caller = frame->prev_execute_data;
        if (is_user_code(frame) && !out->location[0]) {
            snprintf(out->location, sizeof(out->location), "%s:%u",
                     ZSTR_VAL(frame->func->op_array.filename), line_of(frame));
        }
        /* Generators and fibers add frames that are not calls. */
        const bool is_call =
            frame->func && (frame->func->common.function_name || is_user_code(frame));
        if (!caller || !is_call) {
            continue;
        }
        format_function(frame, function, sizeof(function));
        if (lines_written == 0) {
            snprintf(out->function, sizeof(out->function), "%s", function);
        }
        const size_t room = (size_t)(end - cursor);
        if (is_user_code(caller)) {
            cursor +=
                slprintf(cursor, room, "#%d %s(%u): %s()\n", lines_written,
                         ZSTR_VAL(caller->func->op_array.filename), line_of(caller), function);
        } else {
            cursor +=
                slprintf(cursor, room, "#%d [internal function]: %s()\n", lines_written, function);
        }
        lines_written++;
        if (strcmp(function, "JobQueue\\Internal\\JobInternals::untilSuspended") == 0) {
            break; /* an adapter calls the handler here; the other frames are the framework's */
        }
    }
    slprintf(cursor, (size_t)(end - cursor), "#%d {main}", lines_written);
}

void php_jobq_trace_on_error(int type, zend_string *file, uint32_t line, zend_string *message)
{
    (void)file, (void)line, (void)message;
    if (JQG(attempt) && type & (E_ERROR | E_CORE_ERROR | E_COMPILE_ERROR)) {
        jobq_worker_record_trace(JQG(attempt)->worker->worker);
    }
}

/* Parses "/app/mail.php(12): Mailer->send()", which it modifies, and appends the frame to `frames`.
 * Returns false if the text has another form. */
static bool add_frame(zval *frames, char *text)
{
    char *separator = strstr(text, ": ");
    if (!separator || strlen(separator) < strlen(": f()")) {
        return false;
    }
    *separator = '\0';
    const char *call = separator + strlen(": ");
    const char *parenthesis = strrchr(text, '('); /* NULL for "[internal function]" */

    zval frame;
    array_init(&frame);
    if (parenthesis) {
        add_assoc_stringl(&frame, "file", text, (size_t)(parenthesis - text));
        add_assoc_long(&frame, "line", ZEND_STRTOL(parenthesis + 1, NULL, 10));
    }
    add_assoc_stringl(&frame, "function", call, strlen(call) - strlen("()"));
    add_next_index_zval(frames, &frame);
    return true;
}

/* Parses lines such as "#0 /app/mail.php(12): Mailer->send()", up to the first of another form. */
static void parse_frames(const char *text, zval *out)
{
    array_init(out);
    for (const char *line = text; line; line = strchr(line + 1, '\n')) {
        char after_number[1024];
        /* The format's first space skips the newline at which `line` points. */
        if (sscanf(line, " #%*u %1023[^\n]", after_number) != 1 || !add_frame(out, after_number)) {
            break;
        }
    }
}

void php_jobq_trace_apply(zend_object *exception, const char *location, const char *trace)
{
    zend_class_entry *base = zend_get_exception_base(exception);
    const char *colon = location ? strrchr(location, ':') : NULL;
    zval frames;
    if (!trace || trace[0] != '#') {
        return;
    }
    if (colon) {
        zend_update_property_stringl(base, exception, ZEND_STRL("file"), location,
                                     (size_t)(colon - location));
        zend_update_property_long(base, exception, ZEND_STRL("line"),
                                  ZEND_STRTOL(colon + 1, NULL, 10));
    }
    parse_frames(trace, &frames);
    zend_update_property(base, exception, ZEND_STRL("trace"), &frames);
    zval_ptr_dtor(&frames);
}

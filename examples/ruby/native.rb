# SPDX-License-Identifier: MIT
# The parts of <jobqueue/jobqueue.h> and <jobqueue/sys/worker.h> that jobqueue.rb uses. The headers
# document them.
require "ffi"

module JobQueue
  module C
    extend FFI::Library
    ffi_lib ENV.fetch("JOBQUEUE_LIBRARY", "jobqueue")

    SCOPE_WORKER = 2
    SCOPE_HANDLER = 4
    STYLE_SNAKE = 0
    FORMAT_JSON = 1
    ROLE_MASTER = 0
    STEP_JOB = 1
    JOB_ATTEMPT = 5

    Interruption = enum %i[none timeout stop]
    StepState = enum %i[running done failed timed_out suspended undo skipped]
    Traits = bitmask %i[not_retryable retry_after from_step library timeout stop exit suspension]

    class Slice < FFI::Struct
      layout p: :pointer, n: :size_t
    end

    class StepValue < FFI::Struct
      layout body: :pointer, n: :size_t, format: :int
    end

    class Step < FFI::Struct
      layout state: StepState, handle: :size_t, value: StepValue,
             error_class: :string, error_message: :string, child_id: :string,
             error_where: :string, error_trace: :string, failures: :int64, result: StepValue
    end

    class Exception < FFI::Struct
      layout class_name: Slice, message: Slice, where: Slice, trace: Slice,
             traits: Traits, retry_after_ms: :int64,
             is_instance: callback(%i[pointer string], :bool), object: :pointer
    end

    class Decision < FFI::Struct
      layout outcome: :int, delay_ms: :int64, event: :string, report: :int
    end

    attach_function :jobq_error_last, [], :pointer
    attach_function :jobq_error_message, [:pointer], :string
    attach_function :jobq_conf_new, %i[int int], :pointer
    attach_function :jobq_conf_set, %i[pointer string string size_t], :int
    attach_function :jobq_conf_add, %i[pointer string string size_t], :int
    attach_function :jobq_conf_free, [:pointer], :void
    attach_function :jobq_payload_to_json, %i[int pointer size_t pointer pointer], :int
    attach_function :jobq_text_free, [:pointer], :void

    attach_function :jobq_queue_new, %i[string pointer pointer], :int
    attach_function :jobq_queue_push, %i[pointer pointer], :int
    attach_function :jobq_queue_free, [:pointer], :void
    attach_function :jobq_message_new, [], :pointer
    attach_function :jobq_message_set_name, %i[pointer string size_t], :int
    attach_function :jobq_message_set_body, %i[pointer int string size_t], :int
    attach_function :jobq_message_options, [:pointer], :pointer
    attach_function :jobq_message_id, [:pointer], :string
    attach_function :jobq_message_free, [:pointer], :void

    attach_function :jobq_worker_new, %i[pointer pointer pointer], :int
    attach_function :jobq_worker_handle, %i[pointer string size_t int64 pointer], :int
    attach_function :jobq_worker_start, %i[pointer pointer size_t pointer pointer], :int
    attach_function :jobq_worker_next, %i[pointer pointer pointer], :int
    attach_function :jobq_worker_handler_index, %i[pointer pointer], :int
    attach_function :jobq_worker_finish, [:pointer], :int
    attach_function :jobq_worker_free, [:pointer], :void

    attach_function :jobq_job_get, %i[pointer int], :int64
    attach_function :jobq_job_body, %i[pointer pointer pointer], :pointer
    attach_function :jobq_job_interrupted, [:pointer], Interruption
    attach_function :jobq_attempt_decide, %i[pointer pointer pointer], :void
    attach_function :jobq_job_settle, %i[pointer int int64], :int

    attach_function :jobq_job_step_begin, %i[pointer string pointer pointer], :int
    attach_function :jobq_job_step_begin_with_undo, %i[pointer string pointer pointer], :int
    attach_function :jobq_job_step_done, [:pointer, :pointer, StepValue.by_value], :int
    attach_function :jobq_job_step_done_without_result, %i[pointer pointer string], :int
    attach_function :jobq_exception_fails_step, %i[pointer pointer], :bool
    attach_function :jobq_job_step_failed,
                    [:pointer, :pointer, :pointer, StepValue.by_value, :pointer], :int
  end
end

# SPDX-License-Identifier: MIT
# A Ruby binding, as an example for doc/guides/bindings.md. It is not a supported package.
#
# It converts values, classifies exceptions and calls handlers. The library decides the rest.
require "json"
require_relative "native"

module JobQueue
  # ---- classifying exceptions -------------------------------------------------------------------

  module NotRetryable; end # applications include it in their exceptions
  class Error < StandardError; end
  class JobTimeout < Error; end
  class JobStop < Error; end
  class Suspended < Exception; end # no StandardError, so that a plain `rescue` lets it pass

  class InvalidStepValue < Error
    include NotRetryable
  end

  # Stands for the exception that a step's block has raised in an earlier run.
  class StepFailed < Error
    include NotRetryable
    attr_reader :texts

    def initialize(step)
      @texts = %i[error_class error_message error_where error_trace].map { |field| step[field] }
      super(step[:error_message].force_encoding("UTF-8"))
    end
  end

  TRAITS = {
    not_retryable: NotRetryable, library: Error, stop: JobStop, exit: SystemExit,
    suspension: Suspended
  }.freeze
  TRAITS_OF_CAUSES = { from_step: StepFailed, timeout: JobTimeout }.freeze

  # A jobq_exception, which keeps its strings alive.
  class Description
    def initialize(error)
      @struct = C::Exception.new
      @struct[:traits] = traits_of(error)
      @struct[:is_instance] = ->(_, name) { error.class.ancestors.map(&:name).include?(name) }
      @strings = %i[class_name message where trace].zip(texts_of(error)).map do |field, text|
        @struct[field][:n] = text.to_s.bytesize
        @struct[field][:p] = FFI::MemoryPointer.from_string(text.to_s)
      end
    end

    def to_ptr = @struct.to_ptr

    private

    def traits_of(error)
      chain = Enumerator.produce(error, &:cause).take_while(&:itself)
      TRAITS.select { |_, type| error.is_a?(type) }.keys +
        TRAITS_OF_CAUSES.select { |_, type| chain.any?(type) }.keys
    end

    def texts_of(error)
      return error.texts if error.is_a?(StepFailed)

      [error.class.name, error.message, error.backtrace.first, error.backtrace.join("\n")]
    end
  end

  # ---- converting values ------------------------------------------------------------------------

  module Conversion
    private

    def check(code)
      return code unless code.negative?

      raise Error, C.jobq_error_message(C.jobq_error_last).force_encoding("UTF-8")
    end

    # Returns the pointer that the block's call writes to its output parameter.
    def pointer_from
      out = FFI::MemoryPointer.new(:pointer)
      check yield(out)
      out.read_pointer
    end

    # The library knows the options, and parses their values from text.
    def set_options(conf, options)
      options.each do |name, value|
        setter = value.is_a?(Array) ? :jobq_conf_add : :jobq_conf_set
        Array(value).map(&:to_s).each do |text|
          check C.send(setter, conf, name.to_s, text, text.bytesize)
        end
      end
    end

    def with_conf(scope, options)
      conf = C.jobq_conf_new(scope, C::STYLE_SNAKE)
      set_options(conf, options)
      yield conf
    ensure
      C.jobq_conf_free(conf)
    end

    def encode(object)
      json = JSON.generate(object)
      value = C::StepValue.new
      value[:body] = FFI::MemoryPointer.from_string(json)
      value[:n] = json.bytesize
      value[:format] = C::FORMAT_JSON
      value
    end

    def decode(body, size, format)
      return if body.null?

      json = pointer_from { |out| C.jobq_payload_to_json(format, body, size, out, nil) }
      JSON.parse(json.read_string)
    ensure
      C.jobq_text_free(json)
    end
  end

  class Queue
    include Conversion
    attr_reader :handle

    # The DSN defaults to $JOBQUEUE_DSN.
    def initialize(dsn = nil)
      @handle = pointer_from { |out| C.jobq_queue_new(dsn, nil, out) }
    end

    # Returns the job's id.
    def push(name, payload = nil, **options)
      message = C.jobq_message_new
      json = JSON.generate(payload)
      check C.jobq_message_set_name(message, name, name.bytesize)
      check C.jobq_message_set_body(message, C::FORMAT_JSON, json, json.bytesize)
      set_options(C.jobq_message_options(message), options)
      check C.jobq_queue_push(@handle, message)
      C.jobq_message_id(message)
    ensure
      C.jobq_message_free(message)
    end

    # Writes pending metrics, and frees the handle. Its workers cannot run afterwards.
    def close = C.jobq_queue_free(@handle)
  end

  # ---- calling handlers and steps ---------------------------------------------------------------

  # Valid only until its handler ends.
  class Job
    include Conversion

    def initialize(handle)
      @handle = handle
    end

    def attempt = C.jobq_job_get(@handle, C::JOB_ATTEMPT)

    def payload
      size = FFI::MemoryPointer.new(:size_t)
      format = FFI::MemoryPointer.new(:int)
      body = C.jobq_job_body(@handle, size, format)
      decode(body, size.read(:size_t), format.read_int)
    end

    # Returns the block's result, which may be from an earlier run. `undo` receives that result.
    def step(name, undo: nil, &block)
      step = C::Step.new
      begin_step = undo ? :jobq_job_step_begin_with_undo : :jobq_job_step_begin
      check C.send(begin_step, @handle, name, nil, step)
      case step[:state]
      when :running then call(step, &block)
      when :undo then call(step) { undo.call(decode(*step[:result].values)) }
      end

      # The call has changed the state.
      case step[:state]
      when :done then result_of(step)
      when :failed then raise StepFailed, step
      else raise Suspended
      end
    end

    private

    def call(step)
      result = yield
    rescue Exception => e
      description = Description.new(e)
      raise unless C.jobq_exception_fails_step(description, @handle)

      check C.jobq_job_step_failed(@handle, step, description, C::StepValue.new, nil)
    else
      store(step, result)
    end

    def store(step, result)
      check C.jobq_job_step_done(@handle, step, encode(result))
    rescue JSON::JSONError, EncodingError => e
      check C.jobq_job_step_done_without_result(@handle, step, e.message)
    end

    def result_of(step)
      raise InvalidStepValue, step[:error_message] if step[:error_class]

      decode(*step[:value].values)
    end
  end

  class Worker
    include Conversion

    def initialize(queue, **options)
      @handlers = []
      # Ruby does not survive a fork that it has not made, so each child starts the program again.
      @handle = with_conf(C::SCOPE_WORKER, options.merge(preload: false)) do |conf|
        pointer_from { |out| C.jobq_worker_new(queue.handle, conf, out) }
      end
    end

    def handle(name, version: 1, **options, &handler)
      with_conf(C::SCOPE_HANDLER, options) do |conf|
        check C.jobq_worker_handle(@handle, name, name.bytesize, version, conf)
      end
      @handlers << handler
    end

    # Serves the default queue, and returns the exit code. Call it once.
    def run
      exit_code = FFI::MemoryPointer.new(:int)
      role = check C.jobq_worker_start(@handle, nil, 0, nil, exit_code)
      return exit_code.read_int if role == C::ROLE_MASTER

      job, event = Array.new(2) { FFI::MemoryPointer.new(:pointer) }
      run_job(job.read_pointer) while C.jobq_worker_next(@handle, job, event) == C::STEP_JOB
      check C.jobq_worker_finish(@handle) # does not return in a child
    ensure
      C.jobq_worker_free(@handle)
    end

    private

    def raise_if_interrupted
      case C.jobq_job_interrupted(@running)
      when :timeout then raise JobTimeout, "the job has timed out"
      when :stop then raise JobStop, "the job was stopped"
      end
    end

    def run_job(job)
      begin
        call_handler(job)
      rescue Exception => e # includes Suspended and SystemExit
        description = Description.new(e)
      end
      decision = C::Decision.new
      C.jobq_attempt_decide(job, description, decision)
      $stdout.flush
      check C.jobq_job_settle(job, decision[:outcome], decision[:delay_ms])
    end

    def call_handler(job)
      Signal.trap("URG") { raise_if_interrupted } # the library resets it between jobs
      @running = job
      @handlers[C.jobq_worker_handler_index(@handle, job)].call(Job.new(job))
    ensure
      @running = nil
    end
  end
end

# SPDX-License-Identifier: MIT
# For ruby.bats: runs a job that completes one step, and then ends as its payload says.
require "jobqueue"

queue = JobQueue::Queue.new
worker = JobQueue::Worker.new(queue, processes: 1, tries: 2, backoff: 0, stop_when_empty: true)

worker.handle("order", dont_retry: IndexError) do |job|
  job.step("charge", undo: ->(_) { puts "refund" }) { puts "charge" }
  case job.payload
  when "dont_retry" then {}.fetch(:card)
  when "bug" then nil.total
  when "nested" then job.step("outer") { job.step("inner") { puts "inner" } }
  when "wrapped"
    begin
      job.step("pay") { raise "refusé" }
    rescue JobQueue::StepFailed => e
      raise IOError, "échec: #{e.message}"
    end
  when "unencodable" then job.step("measure") { puts("measure") || Float::NAN }
  when "timeout" then IO.pipe { |reader, _| reader.read }
  when "threads" then puts Thread.new { `echo joined` }.value
  end
end

exit worker.run

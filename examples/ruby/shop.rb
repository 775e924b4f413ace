# SPDX-License-Identifier: MIT
# An application of the example binding (doc/guides/bindings.md). Usage: ruby shop.rb push|work
require_relative "jobqueue"

class SoldOut < StandardError
  include JobQueue::NotRetryable
end

$stdout.sync = true # a killed process would lose its buffer
queue = JobQueue::Queue.new
worker = JobQueue::Worker.new(queue, processes: 2, tries: 3, backoff: 0, stop_when_empty: true)

worker.handle("mail.send") do |job|
  raise IOError, "the mail server is down" if job.attempt == 1

  puts "mailed #{job.payload["to"]}"
end

worker.handle("report.build") do |job|
  rows = job.step("count") do
    puts "counting rows"
    42
  end
  Process.kill(:KILL, Process.pid) if job.attempt == 1
  job.step("render") { puts "rendered #{rows} rows" }
end

worker.handle("trip.book") do |job|
  job.step("flight", undo: ->(ticket) { puts "cancelled #{ticket}" }) { "flight LH400" }
  job.step("hotel", undo: ->(room) { puts "cancelled #{room}" }) { "room 12" }
  job.step("car") { raise SoldOut, "no car is left" }
end

case ARGV
in ["push"]
  puts queue.push("mail.send", { to: "ada@example.com" })
  puts queue.push("report.build")
  puts queue.push("trip.book", tags: ["customer:42"])
  queue.close
in ["work"]
  exit worker.run
else
  abort "usage: ruby shop.rb push|work"
end

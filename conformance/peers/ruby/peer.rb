# frozen_string_literal: true

# `SET NX` and a release script on redis-rb, with a connection for each thread.
# The contract is conformance/DRIVER.md.

gem "redis", "~> 6.0"
require "redis"
require "securerandom"

RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
RETRY_PAUSE_SECONDS = 0.001

def nanoseconds = Process.clock_gettime(Process::CLOCK_MONOTONIC, :nanosecond)

def run(redis, script, key, count, waits)
  count.times do
    asked = nanoseconds
    owner = SecureRandom.hex
    sleep RETRY_PAUSE_SECONDS until redis.set(key, owner, nx: true, px: 30_000)
    waits&.push(nanoseconds - asked)
    raise "the lock was lost" unless redis.evalsha(script, keys: [key], argv: [owner]) == 1
  end
end

port = Integer(ARGV.fetch(0))
tls = ARGV[1] ? { ssl: true, ssl_params: { ca_file: ARGV[1] } } : {}
connections = Hash.new { |all, index| all[index] = Redis.new(host: "127.0.0.1", port: port, **tls) }
script = connections[0].script(:load, RELEASE)
$stdout.sync = true
$stdin.each_line do |line|
  _, tag, *numbers, keys = line.split
  callers, count = numbers.map { |number| Integer(number) }
  waits = [] if keys == "shared"
  began = nanoseconds
  threads = Array.new(callers) do |index|
    share = (count + callers - 1 - index) / callers
    Thread.new(connections[index]) { |redis| run(redis, script, "bench#{waits ? 0 : index}", share, waits) }
  end
  threads.each(&:join)
  puts "#{tag} nanoseconds=#{nanoseconds - began} waits=#{waits&.join(",")}"
end

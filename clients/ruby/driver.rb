# frozen_string_literal: true

# Makes the client's public API available on standard input and output, for the conformance suite.
# The contract is conformance/DRIVER.md. Every command runs in its own thread.

require_relative "lib/ticketing"

# Runs commands and prints their outcomes.
class Driver
  BadCommand = Class.new(StandardError)
  # What the work of a `block` raises with fail=yes.
  WorkFailed = Class.new(StandardError)
  KNOWN = {
    "open" => %w[url addrs mode fingerprint token tls server_name name pending events explain],
    "ready" => %w[broker timeout_ms explain],
    "acquire" => %w[broker key wait_ms wait_max_ms lease budget_ms hold_max drop explain],
    "acquire-set" => %w[broker keys wait_ms wait_max_ms lease budget_ms hold_max explain],
    "block" => %w[broker key wait_ms lease work_ms hold_max fail explain],
    "cancel" => %w[target],
    "release" => %w[ticket explain],
    "lease-end" => %w[ticket],
    "remaining" => %w[ticket],
    "events" => %w[broker],
    "drop" => %w[ticket],
    "close" => %w[broker],
    "pairs" => %w[broker key callers count shared]
  }.freeze
  # These commands end before the next one is read.
  SYNCHRONOUS = %w[open cancel drop].freeze
  # How many released tickets are kept. With all of them, garbage collection would stall a long run.
  RELEASED_COUNT_MAX = 1000

  # Counts events.
  class Counter < Ticketing::Listener
    EVENTS = %i[connected disconnected acquired acquire_failed released].freeze

    def initialize
      super
      @counts = EVENTS.to_h { |event| [event, 0] }
    end

    EVENTS.each do |event|
      define_method(event) { |*| @counts[event] += 1 }
    end

    def to_s
      @counts.map { |event, count| "#{event}=#{count}" }.join(" ")
    end
  end

  def initialize
    @brokers = {}
    @counters = {}
    @threads = {}
    @tickets = {}
    @released = []
    @output = Mutex.new
  end

  def run
    $stdin.each_line(chomp: true) { |line| command(line) unless line.empty? }
    @threads.each_value(&:kill)
    @brokers.each_value(&:close)
  end

  private

  def command(line)
    verb, tag, *words = line.split
    options = parse(verb, words)
    work = method(verb.tr("-", "_"))
    return print_line(outcome(tag, options) { work.call(tag, options) }) if SYNCHRONOUS.include?(verb)

    @threads[tag] = start_cancellable(tag, options) { work.call(tag, options) }
  rescue BadCommand
    print_line("#{tag || verb} error BadCommand")
  end

  # Only the call can be cancelled, not its report. The new thread inherits the mask, so that it
  # cannot be interrupted before the call either.
  def start_cancellable(tag, options, &work)
    Thread.handle_interrupt(Ticketing::CancelledError => :never) do
      thread = Thread.new do
        text = outcome(tag, options) do
          Thread.handle_interrupt(Ticketing::CancelledError => :on_blocking, &work)
        end
        @threads.delete(tag)
        print_line(text)
      end
      thread.tap { thread.report_on_exception = false }
    end
  end

  def parse(verb, words)
    known = KNOWN[verb] or raise BadCommand
    options = words.to_h { |word| word.include?("=") ? word.split("=", 2) : raise(BadCommand) }
    raise BadCommand unless (options.keys - known).empty?

    options
  end

  def outcome(tag, options)
    "#{tag} #{yield}"
  rescue BadCommand, ArgumentError, KeyError
    "#{tag} error BadCommand"
  rescue Ticketing::Error => e
    warn("#{tag}: #{e.message}") unless e.is_a?(Ticketing::LeaseEndedError) # It would pass for a logged loss.
    words = [tag, "error", e.class.name.delete_prefix("Ticketing::").delete_suffix("Error")]
    words << e.code if e.is_a?(Ticketing::RejectedError)
    words << "message=#{e.message.unpack1("H*")}" if options["explain"] == "yes"
    words.join(" ")
  end

  def print_line(text)
    @output.synchronize { $stdout.write("#{text}\n") }
  end

  # Values of the contract.

  def bytes(digits)
    raise BadCommand unless digits.match?(/\A(-|(\h\h)*)\z/)

    [digits.delete("-")].pack("H*")
  end

  # An invalid key is still a String. The client refuses it.
  def text(digits) = bytes(digits).force_encoding(Encoding::UTF_8)

  def broker(options) = @brokers.fetch(options.fetch("broker"))

  def addresses(options)
    options.fetch("addrs").gsub(/%20|%09/, "%20" => " ", "%09" => "\t").split(",")
  end

  def tls(kind)
    case kind
    when "off" then false
    when "system" then true
    when "insecure"
      OpenSSL::SSL::SSLContext.new.tap { |context| context.verify_mode = OpenSSL::SSL::VERIFY_NONE }
    when /\Aca:/ then kind.delete_prefix("ca:")
    else raise BadCommand
    end
  end

  def terms(options)
    { wait: Rational(Integer(options.fetch("wait_ms"), 10), 1000),
      lease: Integer(options.fetch("lease"), 10),
      budget: Rational(Integer(options.fetch("budget_ms", "0"), 10), 1000),
      wait_max: options["wait_max_ms"]&.then { |milliseconds| Rational(Integer(milliseconds, 10), 1000) },
      hold_max: options["hold_max"]&.then { |seconds| Integer(seconds, 10) } }
  end

  def fingerprint(options)
    case options.fetch("mode")
    when "single" then options["fingerprint"]
    when "cluster" then options.fetch("fingerprint", "")
    else raise BadCommand
    end
  end

  def new_broker(options, settings)
    return Ticketing.from_url(options["url"], **settings) if options["url"]

    Ticketing.open(addresses(options), fingerprint: fingerprint(options), server_name: options["server_name"],
                                       tls: tls(options.fetch("tls", "off")), **settings)
  end

  def granted(tag, ticket)
    @tickets[tag] = ticket
    "granted token=#{ticket.token} remaining_ms=#{(ticket.remaining * 1000).floor}"
  end

  # Commands.

  def open(tag, options)
    settings = {}
    settings[:token] = bytes(options["token"]) if options["token"]
    settings[:pending_limit] = Integer(options["pending"], 10) if options["pending"]
    settings[:client_name] = text(options["name"]) if options["name"]
    settings[:listener] = @counters[tag] = Counter.new if options["events"] == "yes"
    @brokers[tag] = new_broker(options, settings)
    "ok"
  end

  def ready(_tag, options)
    broker(options).ready(Integer(options.fetch("timeout_ms"), 10) / 1000.0)
    "ok"
  end

  def acquire(tag, options)
    @tickets.fetch(options["drop"]).abandon if options["drop"]
    granted(tag, broker(options).acquire(text(options.fetch("key")), **terms(options)))
  end

  def acquire_set(tag, options)
    keys = options.fetch("keys").split(",").map { |digits| text(digits) }
    granted(tag, broker(options).acquire_set(keys, **terms(options)))
  end

  def block(_tag, options)
    seconds = Integer(options.fetch("work_ms"), 10) / 1000.0
    broker(options).acquire(text(options.fetch("key")), **terms(options)) do
      sleep(seconds)
      raise WorkFailed if options["fail"] == "yes"
    end
    "ok"
  rescue WorkFailed
    "failed"
  end

  def cancel(_tag, options)
    @threads.fetch(options.fetch("target")).raise(Ticketing::CancelledError)
    "ok"
  end

  def release(_tag, options)
    tag = options.fetch("ticket")
    @tickets.delete(@released.shift) if @released.push(tag).size > RELEASED_COUNT_MAX
    @tickets.fetch(tag).release ? "released" : "not-held"
  end

  def lease_end(_tag, options)
    ended = Thread::Queue.new
    @tickets.fetch(options.fetch("ticket")).on_lease_end { ended << true }
    ended.pop
    "ended"
  end

  def remaining(_tag, options)
    "remaining ms=#{[(@tickets.fetch(options.fetch("ticket")).remaining * 1000).floor, 0].max}"
  end

  def events(_tag, options)
    "events #{@counters.fetch(options.fetch("broker"))}"
  end

  def drop(_tag, options)
    @tickets.fetch(options.fetch("ticket")).abandon
    "ok"
  end

  def close(_tag, options)
    broker(options).close
    "ok"
  end

  def pairs(_tag, options)
    broker = broker(options)
    callers, count = options.values_at("callers", "count").map { |number| Integer(number, 10) }
    waits = [] if options.key?("shared")
    began = nanoseconds
    threads = Array.new(callers) do |caller|
      key = "#{text(options.fetch("key"))}#{waits ? 0 : caller}"
      Thread.new { failed_pairs(broker, key, (count + callers - 1 - caller) / callers, waits) }
    end
    failed = threads.sum(&:value)
    "pairs count=#{count} failed=#{failed} nanoseconds=#{nanoseconds - began} waits=#{waits&.join(",")}"
  end

  def nanoseconds = Process.clock_gettime(Process::CLOCK_MONOTONIC, :nanosecond)

  def failed_pairs(broker, key, count, waits)
    count.times.count do
      asked = nanoseconds
      ticket = broker.acquire(key, wait: 5, lease: 30)
      waits&.push(nanoseconds - asked)
      !ticket.release
    rescue Ticketing::Error
      true
    end
  end
end

$stdout.sync = true
Driver.new.run

# frozen_string_literal: true

require "rbconfig"
require "scripted"

# The name that a broker sends first on every connection.
class ClientNameTest < Minitest::Test
  VARIABLE = "TICKETING_CLIENT_NAME"
  URL = "ticketing://localhost"
  RUBY = [RbConfig.ruby, "-I", File.expand_path("../lib", __dir__), "-rticketing"].freeze
  PRINT_PROGRAM = 'puts Ticketing::ClientName.choose(nil).call.split("/", 3).last'
  CONSTRUCTORS = [[:open, "localhost"], [:from_url, URL], [:from_env], [:from_env, {}]].freeze
  MORE_CASES = [
    { "id" => "not Unicode", "value" => "shop\xFF", "expect" => "invalid" },
    { "id" => "cleaned once", "value" => "\"'off'\"", "expect" => "ok", "name" => "'off'" }
  ].freeze

  def setup
    @saved = ENV.delete(VARIABLE)
  end

  def teardown
    ENV[VARIABLE] = @saved
  end

  def test_vectors
    (Server.vectors("inputs/client-names") + MORE_CASES).each do |one|
      value = one["value"]
      ENV.delete(VARIABLE)
      CONSTRUCTORS.each { |call| assert_case(one, "client_name") { name_of(call, client_name: value) } }
      assert_case(one, VARIABLE) { name_of([:from_env, { VARIABLE => value }]) }
      ENV[VARIABLE] = value
      CONSTRUCTORS.each { |call| assert_case(one, VARIABLE) { name_of(call) } }
    end
  end

  def test_the_option_wins
    ["other", "off", ""].each do |variable|
      ENV[VARIABLE] = variable
      CONSTRUCTORS.each { |call| assert_equal "shop", name_of(call, client_name: "shop") }
      assert_equal "shop", name_of([:from_env, { VARIABLE => variable }], client_name: "shop")
      assert_equal "shop", name_of([:from_env, { VARIABLE => "shop" }])
    end
  end

  def test_other_encodings_are_converted_and_other_types_refused
    CONSTRUCTORS.each do |call|
      assert_equal "shöp".b, name_of(call, client_name: "shöp".encode("UTF-16LE"))
      assert_raises(Ticketing::InvalidInputError) { name_of(call, client_name: false) }
    end
  end

  def test_the_default
    assert_equal "web-1/42/shop.rb", default_name("web-1", "/srv/shop.rb")
    assert_equal "#{"€" * 21}/42/#{"ö" * 14}".b, default_name("€".b * 30, "ö" * 30)
    assert_equal "#{"h" * 64}/42/#{"p" * 28}", default_name("h" * 70, "p" * 70)
    assert_equal "a?/42/b?", default_name("a\xFF", "b\xFF")
    assert_equal "-/42/-", default_name(-> { raise Errno::EPERM }, "")
  end

  def test_the_program_is_the_script_and_never_a_title
    Dir.mktmpdir do |directory|
      script = File.join(directory, "job.rb")
      File.write(script, "#{PRINT_PROGRAM}; $0 = [$0, *ARGV].join(' '); #{PRINT_PROGRAM}")
      assert_equal "job.rb\njob.rb\n", IO.popen([*RUBY, script, "a/secret"], &:read)
      like_bundler = "#{PRINT_PROGRAM}; load($0 = ARGV.shift)"
      assert_equal "ruby\njob.rb\nruby\n", IO.popen([*RUBY, "-e", like_bundler, script, "a/secret"], &:read)
    end
  end

  def test_a_script_with_a_title_is_not_named_after_bundler
    Dir.mktmpdir do |directory|
      code = "#!/usr/bin/env ruby\n$0 = 'job PASSWORD=secret'; #{PRINT_PROGRAM}"
      File.write(File.join(directory, "job"), code, perm: 0o700)
      File.write(File.join(directory, "Gemfile"), "")
      File.write(File.join(directory, "bundle"), "load Gem.activate_bin_path('bundler', 'bundle')")
      assert_equal "job\n", IO.popen([*RUBY, "bundle", "exec", "./job"], chdir: directory, &:read)
    end
  end

  def test_a_fork_sends_its_own_process_id
    server = Script.new
    code = "broker = Ticketing.open(ARGV.shift); gets; print Process.wait(fork { broker.ready(20); gets })"
    IO.popen([*RUBY, "-e", code, server.address], "r+") do |parent|
      assert_equal [parent.pid] * 2, process_ids(server)
      parent.puts
      in_child = process_ids(server)
      parent.close_write
      assert_equal [Integer(parent.read)] * 2, in_child
    end
  ensure
    server.close
  end

  private

  # Calls a constructor without connecting.
  def name_of(call, **options)
    broker = stubbing(Ticketing::ThreadBackend, :new, nil) { Ticketing.public_send(*call, **options) }
    broker.instance_variable_get(:@settings).client_name
  end

  def assert_case(one, source, &name)
    return assert_equal(one["name"].b, yield, one["id"]) if one["expect"] == "ok"
    return assert_nil(yield, one["id"]) if one["expect"] == "off"

    message = assert_raises(Ticketing::InvalidInputError, one["id"], &name).message
    assert_match(/\A#{source} .*"off"/, message)
    refute_includes message.b, one["value"].b unless one["value"].empty?
  end

  def default_name(host, script)
    name = stubbing(Socket, :gethostname, host) do
      stubbing(Ticketing::ClientName, :program_path, script) { Ticketing::ClientName.choose(nil) }
    end
    stubbing(Process, :pid, 42) { name.call }
  end

  def process_ids(server)
    Array.new(2) { Integer(server.accept.next.keys[0].split("/")[1]) }
  end
end

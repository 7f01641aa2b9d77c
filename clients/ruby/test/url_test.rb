# frozen_string_literal: true

require "pp" # rubocop:disable Lint/RedundantRequireStatement
require "tmpdir"
require "uri"
require_relative "support"

# URLs, the environment and token files.
class UrlTest < Minitest::Test
  SECRET = "s3cr3t"
  TOKEN = "#{SECRET}-0123456789-abcdef".freeze
  SEED = 20_261_226
  CHARACTERS = [*" ".."~", "ä", "ß", "€", "🎫"].freeze
  DAMAGE = [*"@/?#%&=:,[]'\" \n\0ä²".chars, "\xFF", "", "%ff", "%00", "://", "9" * 5000, TOKEN].freeze

  # Checks its settings, and connects to nothing.
  class Idle < Ticketing::Broker
    def self.new(addresses, **settings)
      Ticketing::Settings.new(addresses, fingerprint: nil, server_name: nil, **settings)
    end
  end

  def test_every_case_of_the_table
    cases = Server.vectors("inputs/urls")
    assert_operator cases.size, :>, 100
    cases.each do |one|
      url, environment = one.values_at("url", "environment")
      if one["expect"] == "ok"
        target = url ? Ticketing::Url.parse(url) : Ticketing::Environment.read(environment)
        assert_equal one["settings"], settings_of(target), one["id"]
        refute_includes target.inspect + target.pretty_inspect, SECRET
      else
        message = refusal(one["id"]) { url ? Idle.from_url(url) : Idle.from_env(environment) }
        one["says"].each { |text| assert_includes message, text, one["id"] }
      end
    end
  end

  def test_a_huge_url_or_variable_is_refused_by_its_length
    huge = "a" * 65_537
    assert_includes refusal { Idle.from_url(huge) }, "longer than 65536 bytes"
    %w[TICKETING_URL TICKETING_ADDRESSES].each do |name|
      assert_includes refusal { Idle.from_env({ name => huge }) }, "#{name}: it is longer than 65536 bytes"
    end
  end

  def test_settings_come_back_from_their_url
    dice = Random.new(SEED)
    500.times do
      settings = random_settings(dice)
      assert_equal settings, settings_of(Ticketing::Url.parse(url_of(settings, dice))), "seed #{SEED}"
    end
  end

  def test_a_damaged_url_is_accepted_or_refused_without_its_token
    dice = Random.new(SEED)
    refused = Array.new(2000) { damaged(url_of(random_settings(dice), dice), dice) }.count do |url|
      !Ticketing::Url.parse(url).check
    rescue Ticketing::InvalidInputError => e
      hidden(e)
    end
    assert_includes 700...2000, refused, "seed #{SEED}"
  end

  def test_a_url_in_the_place_of_an_address_names_the_constructor
    url = "ticketing://#{TOKEN}@127.0.0.1"
    [url, "#{TOKEN}@127.0.0.1:5225", ["127.0.0.1", url], URI(url)].each do |addresses|
      assert_includes refusal { Ticketing.open(addresses) }, "from_url"
    end
  end

  def test_a_token_in_the_wrong_place_is_not_shown
    url = "ticketing://#{TOKEN}@127.0.0.1"
    assert_includes refusal { Idle.from_url(URI(url)) }, "String"
    assert_includes refusal { Idle.from_url("ticketing://#{TOKEN}") }, "client token"
    assert_includes refusal { Idle.from_env({ "TICKETING_ADDRESSES" => url }) }, "TICKETING_URL"
    %w[TICKETING_FINGERPRINT TICKETING_TLS].each do |name|
      assert_includes refusal { Idle.from_env({ name => TOKEN }) }, name
    end
  end

  def test_token_files_as_people_save_them
    [TOKEN, "\uFEFF#{TOKEN}\r\n", "# new\r\r \t#{TOKEN}\t \rthe-token-before-this-one\r",
     "\n  # new\n\"#{TOKEN}\"\n", "# joined files\n\uFEFF'#{TOKEN}'",
     "#{TOKEN}\n#".ljust(256 << 10)].each do |data|
      assert_equal TOKEN, with_token_file(data).token
    end
  end

  def test_a_token_file_gives_a_token_of_the_server
    cases = Server.vectors("auth/token-files").select { |one| one.key?("client_outcomes") }
    refute_empty cases
    cases.each do |one|
      outcome = begin
        with_token_file(Server.bytes(one["hex"])).token.unpack1("H*")
      rescue Ticketing::InvalidInputError
        "reject"
      end
      assert_includes one["client_outcomes"], outcome, one["note"]
    end
  end

  def test_a_bad_token_file_is_named
    { "" => "no token", "# #{TOKEN}\n\n" => "no token", SECRET => "6 bytes",
      "#{TOKEN}\xE4" => "UTF-8", TOKEN.encode("UTF-16LE") => "UTF-16", "\xFF\xFEa" => "UTF-16",
      TOKEN.ljust((256 << 10) + 1) => "256 KiB" }.each do |data, cause|
      assert_match(/my tökén: .*#{cause}/, refusal { with_token_file(data) })
    end
  end

  def test_a_missing_token_file_is_named_by_its_setting
    [TOKEN, "k8Qz/#{TOKEN}", "/dev/null/#{TOKEN}", TOKEN * 200, "#{TOKEN}\0"].each do |path|
      assert_match(/TICKETING_TOKEN_FILE/, refusal { Idle.from_env({ "TICKETING_TOKEN_FILE" => path }) })
    end
  end

  def test_a_token_loses_one_line_end_and_no_more
    rests = { "" => "", "\r\n" => "", "\n\n" => "\n", "\r\r" => "\r", " " => " ", "\xFF" => "\xFF" }
    rests.each do |tail, rest|
      assert_equal (TOKEN + rest).b, Idle.from_env({ "TICKETING_TOKEN" => TOKEN + tail }).token
    end
  end

  def test_variables_agree_with_the_url_in_any_locale
    variables = { "TICKETING_URL" => "ticketings://#{TOKEN}ä@a?ca=ä", "TICKETING_TOKEN" => "#{TOKEN}ä",
                  "TICKETING_TLS_CA" => "ä" }
    assert_equal "ä", Ticketing::Environment.read(variables.transform_values(&:b))[:ca]
  end

  def test_only_insecure_turns_verification_off
    assert_nil Idle.from_env({}).tls
    { "system" => OpenSSL::SSL::VERIFY_PEER, "insecure" => OpenSSL::SSL::VERIFY_NONE }.each do |name, mode|
      settings = Idle.from_env({ "TICKETING_TLS" => name, "TICKETING_TLS_SERVER_NAME" => "locks" })
      assert_equal [mode, "locks"], [settings.tls.verify_mode, settings.server_name]
    end
  end

  def test_arguments_complete_a_url_and_must_not_contradict_it
    context = OpenSSL::SSL::SSLContext.new
    listener = Ticketing::Listener.new
    made = Idle.from_url("ticketings://a", token: TOKEN, tls: context, pending_limit: 7, listener: listener)
    assert_equal [TOKEN, context, 7, listener], [made.token, made.tls, made.pending_limit, made.listener]
    assert_equal TOKEN, Idle.from_url("ticketing://#{TOKEN}@a", token: TOKEN).token
    ["ticketing://#{TOKEN}-other@a", "ticketing://a?token_file=t"].each do |url|
      assert_includes refusal { Idle.from_url(url, token: TOKEN) }, "token argument"
    end
    ["ticketing://localhost", "ticketings://localhost?ca=ca.pem"].each do |url|
      assert_includes refusal { Idle.from_url(url, tls: context) }, "tls argument"
    end
    assert_includes refusal { Idle.from_url("ticketings://localhost", tls: false) }, "SSLContext"
  end

  private

  # Returns a target as the table writes it.
  def settings_of(target)
    token = target[:token]&.dup&.force_encoding(Encoding::UTF_8)
    target.check.values.merge(addresses: target.addresses, token: token).compact.transform_keys(&:to_s)
  end

  # Returns the message. Neither it nor any cause shows the token.
  def hidden(error)
    refute_includes error.full_message.b + error.inspect.b, SECRET
    hidden(error.cause) if error.cause
    error.message
  end

  def refusal(note = "", &work)
    hidden(assert_raises(Ticketing::InvalidInputError, note, &work))
  end

  def with_token_file(data)
    Dir.mktmpdir do |directory|
      path = File.join(directory, "my tökén")
      File.binwrite(path, data)
      Idle.from_url("ticketing://127.0.0.1?token_file=#{escaped(path)}")
    end
  end

  def escaped(text, special = /[ #%&]/)
    text.gsub(special) { |character| character.bytes.map { |byte| format("%%%02x", byte) }.join }
  end

  def random_settings(dice)
    text = -> { Array.new(dice.rand(10..30)) { CHARACTERS.sample(random: dice) }.join }
    addresses = Array.new([1, 3, 5].sample(random: dice)) { random_address(dice) }
    tls = %w[off system ca].sample(random: dice)
    { "addresses" => addresses, "tls" => tls, %w[token token_file].sample(random: dice) => SECRET + text.call,
      "fingerprint" => (dice.bytes(32).unpack1("H*") if addresses.size > 1),
      "ca" => (text.call if tls == "ca"),
      "server_name" => ("ä#{dice.rand}%&" if tls != "off" && dice.rand < 0.5) }.compact
  end

  def random_address(dice)
    number = dice.rand(256)
    host = ["n_#{number}.a-b.example", "192.0.2.#{number}", "[fd00::#{number.to_s(16)}]"].sample(random: dice)
    "#{host}:#{[5225, dice.rand(1..65_535)].sample(random: dice)}"
  end

  def url_of(settings, dice)
    pairs = settings.except("addresses", "tls", "token").map { |name, value| "#{name}=#{escaped(value)}" }
    token = "#{escaped(settings["token"], %r{[ #%/?ä€]})}@" if settings["token"]
    hosts = settings["addresses"].map { |address| address.delete_suffix(":5225") }.join(",")
    query = "?#{pairs.shuffle(random: dice).join("&")}" if pairs.any?
    "ticketing#{"s" if settings["tls"] != "off"}://#{token}#{hosts}#{"/" if dice.rand < 0.5}#{query}"
  end

  def damaged(url, dice)
    bytes = url.b
    dice.rand(1..3).times do
      bytes[dice.rand(bytes.size + 1), [0, 1, 9].sample(random: dice)] = DAMAGE.sample(random: dice).b
    end
    bytes.force_encoding(Encoding::UTF_8)
  end
end

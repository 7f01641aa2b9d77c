# frozen_string_literal: true

require "scripted"
require "world"

# Values and files as people type and save them.
class InputsTest < Minitest::Test
  include Ticketing

  def test_a_fingerprint_in_upper_case_and_white_space
    assert_equal "ab" * 32, World.settings(["localhost"] * 3, fingerprint: " #{"AB" * 32}\n").domain.to_s
  end

  def test_no_timeout_of_ready_ends_the_broker
    script = Script.new
    Ticketing.open(script.address) do |broker|
      [nil, "5", Float::NAN, 1i].each { |timeout| assert_raises(InvalidInputError) { broker.ready(timeout) } }

      calls = [Float::INFINITY, 10**30].map { |timeout| Thread.new { broker.ready(timeout) } }
      assert_raises(NotConnectedError) { broker.ready(0.05) }
      script.accept
      calls.each { |call| assert call.join(Server::TIMEOUT) }
    end
  ensure
    script.close
  end

  # Neither the error nor any of its causes may quote a line of the secret.
  def assert_hidden(secret, &opening)
    error = assert_raises(InvalidInputError, &opening)
    assert_includes error.message, "(hidden: looks like PEM text, but a path is expected)"
    secret.each_line(chomp: true) { |line| refute_includes error.full_message, line }
  end

  def test_a_private_key_that_was_given_as_a_path_is_hidden
    key = OpenSSL::PKey::EC.generate("prime256v1").to_pem
    assert_hidden(key) { World.settings(tls: key) }
  end

  def store(bytes)
    Dir.mktmpdir do |directory|
      File.binwrite("#{directory}/ca", bytes)
      World.settings(tls: "#{directory}/ca").tls.cert_store
    end
  end

  def test_ca_files
    authority = Authority.new
    pem = File.read(authority.ca)
    text = "\uFEFF#{File.read(authority.ca.sub(/pem\z/, "key"))}Zürich\n#{pem}"
    [text.tr("\n", "\r"), text.gsub("\n", "\n\uFEFF"), text.gsub("\n", " \r\n\r\n ").encode("UTF-16LE"),
     text.encode("UTF-16BE"), pem.gsub(" CERT", " TRUSTED CERT"), pem * 2].each do |form|
      assert store(form.b).verify(OpenSSL::X509::Certificate.new(pem))
    end
  ensure
    authority.remove
  end

  def test_a_refused_ca_file_names_the_cause
    { "" => "no certificate", "-----BEGIN CERTIFICATE-----\n!!!!\n-----END CERTIFICATE-----" => "damaged",
      " " * ((4 << 20) + 1) => "larger than 4 MiB" }.each do |text, cause|
      assert_match(%r{/ca: .*#{cause}}, assert_raises(InvalidInputError) { store(text) }.message)
    end
  end
end

# frozen_string_literal: true

require "scripted"

# Tests which file a broker reads again after its token was refused.
class TokenFileTest < Minitest::Test
  OLD = "the-old-token-0123456789"
  NEW = "the-new-token-0123456789"

  def setup
    @script = Script.new
    @directory = Dir.mktmpdir
    FileUtils.mkdir_p(["#{@directory}/secrets/current", "#{@directory}/wörk"])
    File.symlink("../secrets/current", "#{@directory}/wörk/link")
    File.write("#{@directory}/secrets/tökén", OLD)
  end

  def teardown
    @broker&.close
    @script.close
    FileUtils.remove_entry(@directory)
  end

  def test_a_relative_path_through_a_link_survives_a_change_of_directory
    environment = { "TICKETING_ADDRESSES" => @script.address, "TICKETING_TOKEN_FILE" => "link/../tökén" }
    @broker = Dir.chdir("#{@directory}/wörk") { Ticketing.from_env(environment) }
    File.write("#{@directory}/secrets/tökén", NEW)

    # A broker opens two connections, so the third handshake is the first to follow a refusal.
    assert_equal [OLD, NEW], Array.new(3) { refuse_token }.values_at(0, 2)
  end

  private

  # Refuses a handshake, and returns the token that the client used.
  def refuse_token
    socket = @script.accept_raw
    socket.write(Server.hello)
    proof = Timeout.timeout(Server::TIMEOUT) { socket.read(32) }
    socket.write("\0")
    [OLD, NEW].find { |token| Ticketing::Wire::Identity.single.proof(Server.hello, token) == proof }
  ensure
    socket&.close
  end
end

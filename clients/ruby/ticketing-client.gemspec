# frozen_string_literal: true

require_relative "lib/ticketing/version"

Gem::Specification.new do |spec|
  spec.name = "ticketing-client"
  spec.version = Ticketing::VERSION
  spec.authors = ["The Ticketing developers"]
  spec.summary = "Client for the Ticketing lock server"
  spec.description = "Fair (strict FIFO) distributed locks with leases and fencing tokens."
  spec.homepage = "https://ticketing.example/ticketing"
  spec.licenses = %w[MIT Apache-2.0]
  spec.required_ruby_version = ">= 3.3"
  # The licences are copied from the repository. The build fails without them.
  spec.files = Dir["lib/**/*.rb", "sig/**/*.rbs"] + %w[README.md CHANGELOG.md LICENSE-MIT LICENSE-APACHE]
  spec.require_paths = ["lib"]
  spec.metadata = {
    "source_code_uri" => "https://ticketing.example/ticketing",
    "documentation_uri" => "https://ticketing.example/ticketing/blob/main/clients/ruby/README.md",
    "changelog_uri" => "https://ticketing.example/ticketing/blob/main/clients/ruby/CHANGELOG.md",
    "rubygems_mfa_required" => "true"
  }
end

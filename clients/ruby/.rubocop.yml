AllCops:
  NewCops: enable
  SuggestExtensions: false
  # The newest version that RuboCop 1.39 knows.
  TargetRubyVersion: 3.2

# The gem requires 3.3, which can't be the target yet.
Gemspec/RequiredRubyVersion:
  Enabled: false
Layout/LineLength:
  Max: 110
Metrics/AbcSize:
  Max: 30
  Exclude: ["test/**/*"]
Metrics/ClassLength:
  Max: 200
  Exclude: ["test/**/*"]
Metrics/CyclomaticComplexity:
  Max: 12
Metrics/MethodLength:
  Max: 24
Metrics/ModuleLength:
  Max: 150
Metrics/ParameterLists:
  CountKeywordArgs: false
Metrics/PerceivedComplexity:
  Max: 12
Style/Documentation:
  Exclude: ["test/**/*"]
Style/HashSyntax:
  EnforcedShorthandSyntax: either
Style/StringLiterals:
  EnforcedStyle: double_quotes

Metrics/BlockLength:
  Exclude: ["*.gemspec", "test/**/*"]
# Ruby 3.3.0 refuses an anonymous block argument inside another block.
Naming/BlockForwarding:
  Enabled: false
Naming/FileName:
  Exclude: ["lib/ticketing-client.rb"]
Naming/MethodParameterName:
  AllowedNames: [op, ip, io, at, id]
Naming/VariableNumber:
  AllowedPatterns: ["TLS1_\\d"]
Lint/FloatComparison:
  Exclude: ["test/**/*"]
Style/StringLiteralsInInterpolation:
  EnforcedStyle: double_quotes

# make check-ruby: RuboCop's default rules, with these limits. Ruby 3.1 is Debian 12's.
AllCops:
  TargetRubyVersion: 3.1
  NewCops: disable
  SuggestExtensions: false
Layout/LineLength:
  Max: 130
Metrics/AbcSize:
  Max: 25
Metrics/CyclomaticComplexity:
  Max: 8
Style/Documentation:
  Exclude: ['**/*.ru']

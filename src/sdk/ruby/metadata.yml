--- !ruby/object:Gem::Specification
# The gem's only specification. pack.sh appends the version and the files, and stores the result twice: as the archive's
# metadata, and as hookonce.gemspec, which Bundler reads in an unpacked gem.
name: hookonce
summary: Applies each webhook that hookonce forwards exactly once, with Active Record
authors:
- the hookonce authors
licenses:
- ISC
metadata:
  allowed_push_host: none
platform: ruby
date: 2026-01-01 00:00:00.000000000 Z
rubygems_version: 3.3.3
specification_version: 4
require_paths:
- lib
required_ruby_version: !ruby/object:Gem::Requirement
  requirements:
  - - ">="
    - !ruby/object:Gem::Version
      version: '3.1'
required_rubygems_version: !ruby/object:Gem::Requirement
  requirements:
  - - ">="
    - !ruby/object:Gem::Version
      version: '0'
dependencies:
- !ruby/object:Gem::Dependency
  name: activerecord
  type: :runtime
  prerelease: false
  requirement: !ruby/object:Gem::Requirement
    requirements:
    - - ">="
      - !ruby/object:Gem::Version
        version: '6.1'

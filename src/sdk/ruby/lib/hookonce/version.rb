# frozen_string_literal: true

module Hookonce
  VERSION = '1.9.0'
end

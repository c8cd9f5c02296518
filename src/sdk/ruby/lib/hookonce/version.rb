# frozen_string_literal: true

module Hookonce
  VERSION = '1.7.0'
end

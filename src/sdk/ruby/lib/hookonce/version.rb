# frozen_string_literal: true

module Hookonce
  VERSION = '1.6.0'
end

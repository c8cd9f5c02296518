# frozen_string_literal: true

module Hookonce
  VERSION = '1.2.0'
end

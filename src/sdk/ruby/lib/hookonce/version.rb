# frozen_string_literal: true

module Hookonce
  VERSION = '1.10.0'
end

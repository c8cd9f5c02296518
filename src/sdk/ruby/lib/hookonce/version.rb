# frozen_string_literal: true

module Hookonce
  VERSION = '1.3.0'
end

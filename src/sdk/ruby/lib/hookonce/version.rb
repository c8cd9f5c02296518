# frozen_string_literal: true

module Hookonce
  VERSION = '1.8.0'
end

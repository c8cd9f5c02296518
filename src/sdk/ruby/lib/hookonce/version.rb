# frozen_string_literal: true

module Hookonce
  VERSION = '2.1.0'
end

# frozen_string_literal: true

module Hookonce
  VERSION = '2.0.0'
end

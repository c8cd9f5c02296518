# frozen_string_literal: true

module Hookonce
  VERSION = '1.4.0'
end

# frozen_string_literal: true

module Hookonce
  VERSION = '1.5.0'
end

# frozen_string_literal: true

require 'logger'

module Hookonce
  # Writes to Active Record's log. Without Rails there may be none.
  module Log
    def self.write(level, message) = (ActiveRecord::Base.logger || Logger.new($stderr)).public_send(level, "hookonce: #{message}")
  end
end

# frozen_string_literal: true

require 'delegate'

module Hookonce
  # The connection as the block gets it. A reference that outlives the call must not reach the pool's connection.
  class Handle < SimpleDelegator
    def initialize(connection, guard)
      super(connection)
      @guard = guard
    end

    def __getobj__
      raise NotApplied, "the block's connection was used after Hookonce.once had ended" unless @guard

      @guard.check_thread
      super
    end

    def is_a?(kind) = super || __getobj__.is_a?(kind)

    def revoke = @guard = nil
  end
end

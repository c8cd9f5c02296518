# frozen_string_literal: true

module Hookonce
  # Keeps a backlog of forwards to half of a pool, so that other requests and the work's own threads get connections.
  module Slots
    class << self
      # Yields a connection. A thread that has one already must not wait: those with a slot may be waiting for it.
      def with_connection(pool, forward, &block)
        return pool.with_connection(&block) if !forward || !pool.size || pool.active_connection?

        occupy(of(pool)) { pool.with_connection(&block) }
      end

      private

      # The pool holds the slots, because the gem and a copy of the concern must share them.
      def of(pool)
        pool.synchronize do
          pool.instance_variable_get(:@hookonce_slots) ||
            pool.instance_variable_set(:@hookonce_slots, SizedQueue.new([(pool.size + 1) / 2, 1].max))
        end
      end

      # A request's timeout must not strike between the push and the ensure clause.
      def occupy(slots, &block)
        Thread.handle_interrupt(Object => :on_blocking) do
          slots.push(true)
          begin
            Thread.handle_interrupt(Object => :immediate, &block)
          ensure
            slots.pop
          end
        end
      end
    end
  end
end

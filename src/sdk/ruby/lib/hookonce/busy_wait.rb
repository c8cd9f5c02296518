# frozen_string_literal: true

module Hookonce
  # Before Rails 8, a connection that waits for SQLite's lock stops all threads, including the one that holds the lock.
  # Two concurrent forwards would therefore freeze the process until the database's timeout.
  module BusyWait
    PAUSE_SECONDS = 0.005

    class << self
      # Inside the block, the connection waits in Ruby, for as long as it would have waited in SQLite.
      def in_ruby(connection)
        timeout_ms = blocking_timeout(connection)
        return yield if timeout_ms.zero?

        database = connection.raw_connection
        begin
          database.busy_handler(&handler(timeout_ms / 1000.0))
          yield
        ensure
          database.busy_timeout(timeout_ms) unless database.closed?
        end
      end

      private

      # SQLite reports 0 if the connection does not wait, or has a handler already.
      def blocking_timeout(connection)
        return 0 unless connection.adapter_name == 'SQLite' && connection.raw_connection.respond_to?(:busy_handler)

        connection.exec_query('PRAGMA busy_timeout', 'SCHEMA').rows.dig(0, 0).to_i
      end

      def handler(seconds)
        deadline = nil
        proc do |count|
          now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
          deadline = now + seconds if count.zero?
          now < deadline && sleep(PAUSE_SECONDS)
        end
      end
    end
  end
end

# frozen_string_literal: true

module Hookonce
  # Stops work that has rescued a database error or reconnected. MySQL and SQLite continue after a failed statement, so
  # the mark would be committed without the effect. On a new connection, the effect would be committed without the mark.
  # The work may rescue RecordNotUnique: that row exists.
  class Guard
    NO_SUCH_SAVEPOINT = 1305 # in MySQL

    def initialize(connection)
      @connection = connection
      @pool = connection.pool
      @transactions = connection.transaction_manager # replaced by a reconnection
      @fiber = Fiber.current
    end

    def watch
      subscription = ActiveSupport::Notifications.subscribe('sql.active_record', self)
      yield
    ensure
      ActiveSupport::Notifications.unsubscribe(subscription)
    end

    def check(connection = @connection)
      raise NotApplied, "a statement of the work has failed: #{@error.message}", cause: @error if @error
      raise NotApplied, 'the work has reconnected' if reconnected?(connection)
    end

    # Returns whether the work has committed the transaction itself, and otherwise rolls back to the savepoint.
    # A savepoint is also gone after the database has rolled back, but then a mark would be that of a duplicate.
    def committed_early?(savepoint)
      return true if savepoint_lost?
      return false if @rolled_back || reconnected?(@connection)

      @connection.rollback_to_savepoint(savepoint)
      false
    rescue ActiveRecord::ActiveRecordError => e
      e.is_a?(ActiveRecord::StatementInvalid) && !reconnected?(@connection) && @connection.active?
    end

    # Rails calls start before each statement, and finish after it.
    def start(_name, _id, statement)
      check(statement[:connection]) if ours?(statement) && !%w[TRANSACTION SCHEMA].include?(statement[:name])
    end

    def finish(_name, _id, statement)
      error = statement[:exception_object]
      return if @error || !error || !ours?(statement)

      @rolled_back = ends_transaction?(error)
      @error = error if @rolled_back || !error.is_a?(ActiveRecord::RecordNotUnique)
    end

    private

    def reconnected?(connection) = !connection.transaction_manager.equal?(@transactions)

    # Whether a transaction block of the work has missed its own savepoint. Rails then discards the connection.
    def savepoint_lost? = Marks.mysql_code(@error) == NO_SUCH_SAVEPOINT

    # In SQLite, even the duplicate key of an INSERT OR ROLLBACK ends the transaction.
    def ends_transaction?(error)
      return !@connection.raw_connection.transaction_active? if @connection.adapter_name == 'SQLite'

      error.is_a?(ActiveRecord::TransactionRollbackError) || error.is_a?(ActiveRecord::LockWaitTimeout)
    end

    def ours?(statement)
      Fiber.current.equal?(@fiber) && statement[:connection]&.pool.equal?(@pool)
    end
  end
end

# frozen_string_literal: true

module Hookonce
  # Stops work that has rescued a database error or lost its transaction. MySQL and SQLite continue after a failed
  # statement, so the mark would be committed without the effect. On a new connection, or after the transaction's end,
  # the effect would be committed without the mark. The work may rescue RecordNotUnique: that row exists.
  class Guard
    def initialize(connection)
      @connection = connection
      @pool = connection.pool
      @transactions = connection.transaction_manager # replaced by a reconnection
      @driver = driver_of(connection)
      @faults = []
      @fiber = Fiber.current
      @thread = Thread.current
      @shared = connection.open_transactions > 1 # In a transactional test, all threads take turns on one connection.
    end

    def watch
      subscription = ActiveSupport::Notifications.subscribe('sql.active_record', self)
      yield
    ensure
      ActiveSupport::Notifications.unsubscribe(subscription)
    end

    def check(connection = @connection)
      raise NotApplied, @faults.first if @faults.any?
      raise NotApplied, "a statement of the work has failed: #{@error.message}", cause: @error if @error

      refuse('the work has reconnected') unless connection.transaction_manager.equal?(@transactions)
    end

    # Active Record would let the other thread wait for the transaction's end, or mix the statements of both.
    def check_thread
      refuse("another thread has used the work's connection") unless @shared || Thread.current.equal?(@thread)
    end

    # Raises unless a statement would run in the mark's transaction, as far as the driver can tell.
    def check_transaction
      check_thread
      check
      refuse('the work has ended the transaction') if transaction_ended?
    end

    # Fails the attempt, even if the work rescues the error.
    def refuse(reason) = raise(NotApplied, doom(reason))

    # For private members of Active Record, which another version may have renamed.
    def require_members(object, *names)
      missing = names.find { |name| !object.respond_to?(name, true) && !object.instance_variables.include?(name) }
      refuse("this version of Active Record is not supported, because it lacks #{missing}") if missing
    end

    # Fails the attempt at its next statement, or at its end.
    def doom(reason) = (@faults << reason).first

    # For the error of a statement that was not the work's own.
    def forget(error)
      @error = nil if @error.equal?(error)
    end

    # Rails calls start before each statement, and finish after it.
    def start(_name, _id, statement)
      return unless ours?(statement) && !%w[TRANSACTION SCHEMA].include?(statement[:name])

      connection, sql = statement.values_at(:connection, :sql)
      return check_statement(sql) if connection.equal?(@connection)

      check(connection.write_query?(sql) ? connection : @connection)
    end

    def finish(_name, _id, statement)
      error = statement[:exception_object]
      return if @error || !error || !ours?(statement)

      # In SQLite, even the duplicate key of an INSERT OR ROLLBACK ends the transaction.
      @error = error unless error.is_a?(ActiveRecord::RecordNotUnique) && !transaction_ended?
    end

    private

    # Rails takes the use of its driver as a reason to send every savepoint, even for a block without statements.
    def driver_of(connection)
      lazy = @transactions.lazy_transactions_enabled?
      connection.raw_connection.tap { connection.enable_lazy_transactions! if lazy }
    end

    def check_statement(sql)
      check_transaction
      refuse('send BEGIN, COMMIT and ROLLBACK with execute') if Nesting.control(sql)
    end

    def transaction_ended?
      return !@driver.transaction_active? if @driver.respond_to?(:transaction_active?)

      @driver.respond_to?(:transaction_status) && @driver.transaction_status == PG::PQTRANS_IDLE
    end

    def ours?(statement)
      connection = statement[:connection]
      Fiber.current.equal?(@fiber) ? connection&.pool.equal?(@pool) : connection.equal?(@connection) && !@shared
    end
  end
end

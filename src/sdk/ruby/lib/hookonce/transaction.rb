# frozen_string_literal: true

module Hookonce
  # Runs one request's work in a transaction with its mark. The function and the concern share it.
  class Transaction
    CHECKED = Concurrent::Map.new # for each table of marks, whether it has been seen to roll back
    SNAPSHOT = 'repeatable-read: the work may read old rows, even after it takes a lock; ' \
               "allow READ COMMITTED in the connection's settings and in binlog_format"

    # The forward is nil for a request without a key.
    def self.run(pool, forward, table: 'webhook_marks', &work)
      raise NotApplied, 'Hookonce.once and apply_once must run outside each other' if Jobs.holding?

      Slots.with_connection(pool, forward) { |connection| new(connection, forward, table).run(&work) }
    end

    def initialize(connection, forward, table)
      @connection = connection
      @pool = connection.pool
      @forward = forward
      @key = forward&.key
      @table = table
      @marks = Marks.new(connection, table)
      @jobs = Jobs.new(connection)
      @callbacks = Callbacks.new
    end

    # Yields the work's connection unless the request is a duplicate, and returns the response's headers. If the block
    # returns false, rolls back and returns nil.
    def run(&work)
      refuse_unsafe_connection
      BusyWait.in_ruby(@connection) { apply(&work) }
    ensure
      @work&.close(committed: committed?)
    end

    private

    def apply(&work)
      errors = transact(isolation, &work)
      report('deferred-jobs') if @jobs.deferred? || @callbacks.deferred?
      return confirm(errors + @jobs.release) if committed?

      @forward.trial_result if @succeeded
    end

    def committed? = @succeeded && @state.committed?

    def refuse_unsafe_connection
      if @connection.transaction_open? && !testing?
        raise NotApplied, 'Hookonce.once and apply_once must run outside any transaction'
      end
      return unless @marks.mysql? && @pool.db_config.configuration_hash[:reconnect]

      raise NotApplied, 'remove the database setting "reconnect": the driver would continue in autocommit'
    end

    # Transactional tests are the one place where an outer transaction is harmless.
    def testing? = defined?(Rails.env) ? Rails.env.test? : ENV.values_at('APP_ENV', 'RACK_ENV').compact.first == 'test'

    # Returns the transaction's options. Work that has taken a lock expects to read current rows.
    def isolation
      return {} if !@marks.mysql? || @connection.transaction_open?

      values = @marks.settings << @pool.try(:pool_transaction_isolation_level).to_s.upcase
      return {} if values.include?('SERIALIZABLE')
      return { isolation: :read_committed } unless keeps_snapshot?(values)

      Log.write(:warn, SNAPSHOT) if @forward
      report('repeatable-read')
      {}
    end

    # A binary log of statements forbids writes at READ COMMITTED. The configuration may name a level in any option.
    def keeps_snapshot?(values)
      is_chosen = values.last == 'REPEATABLE_READ' || @pool.db_config.configuration_hash.to_s.match?(/repeatable.read/i)
      (values.include?('STATEMENT') && !values.include?('OFF')) || (is_chosen && !@forward&.reported?('middleware'))
    end

    # Returns the errors of after_commit callbacks, which must keep neither other callbacks nor the jobs from running.
    def transact(options, &work)
      @jobs.hold do
        error = error_after_commit { @connection.transaction(requires_new: true, **options) { attempt(&work) } }
        committed? ? [error, *@callbacks.commit { |callbacks| error_after_commit(&callbacks) }].compact : []
      ensure
        @callbacks.roll_back unless committed?
      end
    end

    def error_after_commit
      yield
      nil
    rescue Exception => e # rubocop:disable Lint/RescueException
      committed? && !e.is_a?(SystemExit) && !e.is_a?(SignalException) ? e : raise
    end

    def attempt(&work)
      @jobs.state = @state = @connection.current_transaction.state
      return @succeeded = true if @forward && !insert_mark

      @work = Work.new(@connection, @marks, @forward, @callbacks)
      @succeeded = @work.run(&work)
      raise ActiveRecord::Rollback if !@succeeded || @forward&.trial?
    end

    def insert_mark
      inserted = @marks.insert(@key)
      report('duplicate') unless inserted
      return inserted unless inserted ? new_mark_irreversible? : @marks.table_irreversible?

      @marks.delete(@key) if inserted
      raise NotApplied, "#{@table} cannot roll back: convert it to InnoDB"
    end

    def new_mark_irreversible? = !(CHECKED[[@pool.db_config, @table]] ||= !@marks.irreversible?)

    def confirm(errors)
      errors.each { |error| Log.write(:error, "after the commit: #{error.full_message(highlight: false)}") }
      read_back if @forward
      fail_after_commit(errors.first) if errors.any?
      raise @work.early_end if @work&.early_end

      @forward ? @forward.confirmation : {}
    end

    # A callback may have returned the connection to the pool.
    def read_back
      @forward.committed!
      fault = @pool.with_connection { |connection| Marks.new(connection, @table).fault(@key) { |flag| report(flag) } }
      raise NotApplied, fault if fault
    end

    def fail_after_commit(error)
      raise error unless @forward

      report('failed-after-commit')
      raise Unfinished.new(error, @forward.confirmation), cause: error
    end

    def report(flag) = @forward&.report(flag)
  end
end

# frozen_string_literal: true

module Hookonce
  # Runs one request's work in a transaction with its mark. The function and the concern share it.
  class Transaction
    SAVEPOINT = 'hookonce_work'

    # The forward is nil for a request without a key.
    def initialize(connection, forward, table: 'webhook_marks')
      @connection = connection
      @pool = connection.pool
      @forward = forward
      @table = table
      @marks = Marks.new(connection, table)
      @jobs = Jobs.new(connection)
    end

    # Yields unless the request is a duplicate, and returns the response's headers. If the block returns false, rolls
    # back and returns nil.
    def run(read_committed: false, &work)
      refuse_unsafe_connection
      BusyWait.in_ruby(@connection) { apply(read_committed, &work) }
    end

    private

    def apply(read_committed, &work)
      options = read_committed && lower_isolation? ? { isolation: :read_committed } : {}
      errors = transact(options, &work)
      report('deferred-jobs') if @jobs.deferred?
      return confirm(errors + @jobs.release) if @state.committed?

      @forward.trial_result if @succeeded
    ensure
      repair if @committed_early
    end

    def refuse_unsafe_connection
      if Jobs.holding? || (@connection.transaction_open? && !testing?)
        raise NotApplied, 'Hookonce.once and apply_once must run outside any transaction, and outside each other'
      end
      return unless @marks.mysql? && @pool.db_config.configuration_hash[:reconnect]

      raise NotApplied, 'remove the database setting "reconnect": the driver would continue in autocommit'
    end

    # Transactional tests are the one place where an outer transaction is harmless.
    def testing?
      defined?(Rails.env) ? Rails.env.test? : ENV.values_at('APP_ENV', 'RACK_ENV').compact.first == 'test'
    end

    def lower_isolation? = @marks.mysql? && !@connection.transaction_open? && @marks.read_committed_allowed?

    # Returns the errors of after_commit callbacks, which must not keep the jobs from being enqueued.
    def transact(options, &work)
      @jobs.hold { @connection.transaction(requires_new: true, **options) { attempt(&work) } }
      []
    rescue StandardError => e
      @state&.committed? ? [e] : raise
    end

    def attempt(&work)
      @jobs.state = @state = @connection.current_transaction.state
      return if @forward && !insert_mark

      @connection.create_savepoint(SAVEPOINT)
      perform(Guard.new(@connection), &work)
      raise ActiveRecord::Rollback if !@succeeded || @forward&.trial?
    end

    def insert_mark
      inserted = @marks.insert(@forward.key)
      return inserted unless inserted ? @marks.irreversible? : @marks.table_irreversible?

      @marks.delete(@forward.key) if inserted
      raise NotApplied, "#{@table} cannot roll back: convert it to InnoDB"
    end

    def perform(guard, &work)
      return unless guard.watch { to_the_end(&work) }

      guard.check
      @complete = !@forward&.trial?
      finish
    ensure
      @committed_early = !@succeeded && guard.committed_early?(SAVEPOINT)
    end

    # The work has committed by itself, as TRUNCATE does in MySQL. If it was complete, the retry is a duplicate, so the
    # jobs must not be dropped. Otherwise the mark is deleted, so that the retry runs the work again.
    def repair
      return @jobs.release(all: true).each { |error| log(error) } if @complete

      @pool.with_connection { |connection| Marks.new(connection, @table).delete(@forward.key) } if @forward
    end

    # Some versions of Rails commit after return, break and throw, and all hide a Rollback.
    def to_the_end
      ended = false
      yield.tap { ended = true }
    rescue Exception => e # rubocop:disable Lint/RescueException
      ended = !e.is_a?(ActiveRecord::Rollback)
      raise
    ensure
      raise NotApplied, 'the work was left with return, break, throw or ActiveRecord::Rollback' unless ended
    end

    def finish
      if @marks.irreversible?
        report('no-rollback')
        ActiveRecord::Base.logger&.warn('hookonce: no-rollback: the work wrote to a table that cannot roll back; use InnoDB')
      end
      @connection.release_savepoint(SAVEPOINT)
      @succeeded = true
    rescue ActiveRecord::StatementInvalid => e
      raise NotApplied, "the work has ended or aborted the transaction: #{e.message}"
    end

    def confirm(errors)
      errors.each { |error| log(error) }
      return errors.empty? ? {} : raise(errors.first) unless @forward
      raise NotApplied, 'the mark was not committed' unless @marks.committed?(@forward.key)
      raise Unfinished.new(errors.first, @forward.confirmation), cause: errors.first if errors.any?

      @forward.confirmation
    end

    def log(error) = ActiveRecord::Base.logger&.error("hookonce: after the commit: #{error.full_message(highlight: false)}")

    def report(flag) = @forward&.report(flag)
  end
end

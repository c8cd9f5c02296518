# frozen_string_literal: true

module Hookonce
  # Runs the application's code in an open transaction that has a new mark, and decides whether that may be committed.
  class Work
    # The request's error if the work has committed by itself, as TRUNCATE does in MySQL.
    attr_reader :early_end

    def initialize(connection, marks, forward, callbacks)
      @connection = connection
      @marks = marks
      @forward = forward
      @key = forward&.key
      @guard = Guard.new(connection)
      @handle = Handle.new(connection, @guard)
      @nesting = Nesting.new(connection, @guard, callbacks) { !@key || marks.unfinished?(@key) }
    end

    # Yields the handle. Returns whether the block has returned true, and raises if its changes cannot be committed.
    def run
      @marks.start_work(@key)
      @database = @marks.database if @key
      return false unless @guard.watch { @nesting.around { to_the_end { yield @handle } } }

      @guard.doom('the work has made a second call, which cannot be applied') if @forward&.reported?('second-call')
      @guard.check
      finish
      is_finished = true
    ensure
      after_failure unless is_finished
    end

    # Call it after the transaction and its callbacks.
    def close(committed:)
      record_incomplete_rollback if !committed && @forward&.reported?('no-rollback') && !@forward.trial?
      @handle.revoke
      @connection.close if @nesting.released?
    end

    private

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

    def after_failure
      @marks.select_again(@database)
      report_irreversible
    rescue StandardError
      nil # The connection may be lost, and the work's error matters more.
    end

    # The retry may take what has remained for the whole effect, so its confirmation must report this attempt.
    def record_incomplete_rollback
      @marks.record_incomplete_rollback(@key)
    rescue ActiveRecord::ActiveRecordError
      nil # The work's error matters more.
    end

    def finish
      @marks.select_again(@database)
      report_irreversible
      @marks.end_work(@key)
    rescue ActiveRecord::StatementInvalid => e
      @early_end = NotApplied.new("the work has ended or aborted the transaction: #{e.message}")
      raise @early_end unless record_completion

      reopen_sqlite
    else
      record_completion
    end

    # Returns whether the mark is intact, so that complete work can be committed, and a retry does not repeat it.
    def record_completion
      return @marks.mysql? unless @key

      !@forward.trial? && !@marks.cursor?(@key) && @marks.finish(@key)
    end

    def report_irreversible
      return if @forward&.reported?('no-rollback') || !@marks.irreversible?

      @forward&.report('no-rollback')
      Log.write(:warn, 'no-rollback: the work wrote to a table that cannot roll back; use InnoDB')
    end

    # SQLite would reject the COMMIT, and Rails would then skip the after_commit callbacks.
    def reopen_sqlite
      driver = @connection.raw_connection
      driver.transaction if driver.try(:transaction_active?) == false
    end
  end
end

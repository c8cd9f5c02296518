# frozen_string_literal: true

module Hookonce
  # Makes a savepoint of each transaction that the work would have on its own: its outermost transaction blocks,
  # including those of save and destroy, and its BEGIN statements. Rails would merge the blocks into our transaction,
  # and ignore their rollback. Deeper blocks join the work's, as they do anywhere.
  class Nesting
    SAVEPOINT = 'hookonce_nested'
    NO_SUCH_SAVEPOINT = 1305 # in MySQL
    SPACE = %r{(?>\s+|/\*.*?\*/|--[^\n]*)*+}m
    CONTROL = /\A#{SPACE}(?:(?<begin>BEGIN|START\s+TRANSACTION)|(?<commit>COMMIT|END)|(?<rollback>ROLLBACK|ABORT))\b
               (?>(?:\s+(?:DEFERRED|IMMEDIATE|EXCLUSIVE|WORK|TRANSACTION)\b)*)(?!\s+TO\b)
               #{SPACE}(?<options>\w[\w\s,]*+)?#{SPACE};?#{SPACE}\z/ix
    HANDLED = %i[transaction add_transaction_record create_savepoint release_savepoint rollback_to_savepoint expire].freeze
    STATEMENTS = { begin_db_transaction: 'BEGIN', begin_isolated_db_transaction: 'BEGIN ISOLATION LEVEL',
                   commit_db_transaction: 'COMMIT', rollback_db_transaction: 'ROLLBACK' }.freeze

    # Matches a statement that does nothing but begin or end a transaction.
    def self.control(sql) = CONTROL.match(sql.to_s.b)

    # The block returns whether the mark still exists. It is called if a savepoint has vanished.
    def initialize(connection, guard, callbacks, &marked)
      @connection = connection
      @guard = guard
      @callbacks = callbacks
      @marked = marked
      @ours = connection.current_transaction
      @replaced = []
    end

    def around
      @guard.require_members(@ours, :@run_commit_callbacks, :full_rollback?, :commit_records)
      replace_methods
      yield.tap { @guard.doom('the work has left a transaction open, or has ended ours') if @begun || in_block? }
    ensure
      @connection.singleton_class.remove_method(*@replaced)
    end

    # Whether the work has tried to return the connection to the pool, which then no longer knows its thread.
    def released? = @released

    private

    def replace_methods
      HANDLED.each { |name| replace(name, name) }
      %i[execute exec_query].each { |name| replace(name, :statement) }
      STATEMENTS.each { |name, sql| replace(name) { @connection.execute(sql) } }
    end

    # The handler gets the connection's own method before the arguments.
    def replace(name, handler = nil, &simple)
      original = @connection.method(name)
      call = handler ? method(handler).to_proc : simple
      @connection.define_singleton_method(name) { |*args, **options, &block| call.call(original, *args, **options, &block) }
      @replaced << name
    end

    def in_block? = !@connection.current_transaction.equal?(@ours)

    def transaction(original, **options, &block)
      @guard.check_thread
      return original.call(**options, &block) if in_block?

      @guard.check_transaction
      @guard.refuse("the work's transaction cannot have its own isolation level") if options[:isolation]
      @mixed = @begun
      original.call(**options, requires_new: true) do |*args|
        @callbacks.separate(@connection.current_transaction)
        block.call(*args)
      end
    end

    def add_transaction_record(original, record, *args)
      @guard.require_members(record, :@_start_transaction_state) if record.is_a?(ActiveRecord::Base)
      @callbacks.detach(record)
      original.call(record, *args)
    end

    def statement(original, sql, *args, **options, &block)
      @guard.check_thread
      words = Nesting.control(sql)
      imitate(words) if words
      original.call(words ? 'SELECT 1' : sql, *args, **options, &block)
    end

    def imitate(words)
      @guard.check_transaction
      @guard.refuse("the work cannot send #{words.string.strip}") if words[:options]
      @guard.refuse('the work has sent BEGIN, COMMIT or ROLLBACK inside a transaction block') if in_block?
      words[:begin] ? begin_nested : end_nested(words[:rollback])
    end

    def begin_nested
      @guard.refuse('the work has sent BEGIN twice') if @begun
      @connection.create_savepoint(SAVEPOINT)
      @begun = true
    end

    def end_nested(rollback)
      @guard.refuse('the work has sent ROLLBACK without BEGIN') if rollback && !@begun
      @connection.rollback_to_savepoint(SAVEPOINT) if rollback
      @connection.release_savepoint(SAVEPOINT) if @begun
      @begun = @mixed = false
    end

    # MariaDB has no savepoints after the use of an Aria table. The work needs none unless it rolls back.
    def create_savepoint(original, *name)
      original.call(*name)
    rescue ActiveRecord::StatementInvalid => e
      Marks.mysql_code(e) == Marks::NO_SAVEPOINTS ? @guard.forget(e) : raise
      @savepoints_lost = true
    end

    # An implicit commit, as by TRUNCATE, removes all savepoints. The work may then still complete.
    def release_savepoint(original, *name)
      original.call(*name)
    rescue ActiveRecord::StatementInvalid => e
      Marks.mysql_code(e) == NO_SUCH_SAVEPOINT ? @guard.forget(e) : raise
      @guard.refuse('the work has ended the transaction') unless @savepoints_lost ||= @marked.call
    end

    # Outside, a block that follows a BEGIN ends that transaction, so a rollback would undo other writes than here.
    def rollback_to_savepoint(original, *name)
      return @guard.doom('the work has rolled back, but the database has no savepoint for that') if @savepoints_lost

      @guard.doom('the work has rolled back after mixing BEGIN with save or a transaction block') if @mixed
      original.call(*name)
    end

    # The pool would hand the open transaction to another request.
    def expire(*)
      @released = true
      @guard.refuse('the work has returned its connection to the pool')
    end
  end
end

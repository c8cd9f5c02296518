# frozen_string_literal: true

require 'English'

# Applies each webhook that hookonce forwards exactly once.
# Copy this file to app/controllers/concerns, run the migration, and add to your controller:
#
#   include ApplyOnce
#   skip_forgery_protection
#   around_action :apply_once    # above the controller's other callbacks
#
# The request's Hookonce-Key is inserted as a "mark" in the same transaction as the action's changes. A retry finds
# the mark and skips the action. The Hookonce-Applied response header tells hookonce that the mark is committed.
# An exception rolls back before rescue_from sees it, so a handler's response is never confirmed.
module ApplyOnce
  extend ActiveSupport::Concern

  # The action's changes cannot be committed. Rails responds with 500, and hookonce retries.
  class NotApplied < StandardError; end

  # Records that the webhook with this key has been applied. It must be in the database that the action writes to.
  class Mark < ApplicationRecord
    self.table_name = 'webhook_marks'

    # Returns whether the key is new. If another request has just inserted it, waits for that transaction.
    def insert_if_new
      transaction(requires_new: true) { save! }
    rescue ActiveRecord::RecordNotUnique
      false
    end

    # Bypasses the query cache. The transaction keeps a proxy from asking a read replica.
    def self.committed?(key)
      uncached { transaction { unscoped.exists?(key) } }
    end
  end

  # Stops an action that has rescued a database error or reconnected. MySQL and SQLite continue after a failed
  # statement, so the mark would be committed without the effect. On a new connection, the effect would be committed
  # without the mark. An action may rescue RecordNotUnique: that row exists.
  class Guard
    def initialize(connection)
      @connection = connection
      @transactions = connection.transaction_manager # replaced by a reconnection
      @fiber = Fiber.current
    end

    # Also makes savepoints of the action's own transactions. Rails would merge them into ours, and ignore a rollback.
    def watch
      subscription = ActiveSupport::Notifications.subscribe('sql.active_record', self)
      @connection.define_singleton_method(:transaction) do |**options, &block|
        super(**options.merge(requires_new: true), &block)
      end
      yield
    ensure
      @connection.singleton_class.remove_method(:transaction)
      ActiveSupport::Notifications.unsubscribe(subscription)
    end

    def check(connection = @connection)
      raise NotApplied, "a statement of the action has failed: #{@error.message}" if @error
      raise NotApplied, 'the action has reconnected' unless connection.transaction_manager.equal?(@transactions)
    end

    # Rails calls start before each statement, and finish after it.
    def start(_name, _id, statement)
      check(statement[:connection]) if ours?(statement) && !%w[TRANSACTION SCHEMA].include?(statement[:name])
    end

    def finish(_name, _id, statement)
      error = statement[:exception_object]
      @error ||= error if ours?(statement) && !harmless?(error)
    end

    private

    # In SQLite, the duplicate key of an INSERT OR ROLLBACK also ends the transaction.
    def harmless?(error)
      return false unless error.is_a?(ActiveRecord::RecordNotUnique)

      @connection.adapter_name != 'SQLite' || @connection.raw_connection.transaction_active?
    end

    def ours?(statement)
      Fiber.current.equal?(@fiber) && statement[:connection]&.pool.equal?(@connection.pool)
    end
  end

  private

  def apply_once(&action)
    key = request.headers['Hookonce-Key']
    return yield if key.nil?
    return render(plain: 'Hookonce-Key must be 64 lowercase hex digits', status: 400) unless key.match?(/\A[0-9a-f]{64}\z/)

    Mark.connection_pool.with_connection { |connection| commit_with_mark(connection, Mark.new(id: key), &action) }
    return unless response.successful?
    raise NotApplied, 'the mark was not committed' unless Mark.committed?(key)

    response.headers['Hookonce-Applied'] = key
  end

  def commit_with_mark(connection, mark, &action)
    # Rails' transactional tests are the one place where an outer transaction is harmless.
    raise NotApplied, 'apply_once must run outside any transaction' if connection.transaction_open? && !Rails.env.test?

    require_safe_mysql(connection) if connection.adapter_name.match?(/mysql|trilogy/i)
    connection.transaction(requires_new: true) do
      guard = Guard.new(connection)
      mark.insert_if_new ? guard.watch(&action) : head(:ok)
      guard.check if (succeeded = response.successful?)
    ensure
      # Rails rolls back by itself only after an exception, not after an error status or a throw.
      raise ActiveRecord::Rollback unless succeeded || $ERROR_INFO
    end
  end

  # MyISAM ignores a rollback, and the driver's own reconnection continues in autocommit.
  def require_safe_mysql(connection)
    raise NotApplied, 'remove the database setting "reconnect"' if Mark.connection_db_config.configuration_hash[:reconnect]

    engine = connection.select_value(<<~SQL)
      SELECT engine FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 'webhook_marks'
    SQL
    raise NotApplied, 'webhook_marks and the tables that the action writes must use InnoDB' unless engine == 'InnoDB'
  end
end

# frozen_string_literal: true

module Hookonce
  # Holds the after_commit callbacks of each of the work's transactions until ours has ended. Rails would merge them,
  # and run each row's only once: after a create and an update, after_update_commit would never run.
  class Callbacks
    def initialize
      @held = []
      @snapshots = {}.compare_by_identity # for each record: its transaction, and its copy from the end of that
      @first_states = {}.compare_by_identity # for each detached record: what a rollback of the whole work restores
      @locked = {}.compare_by_identity # for each record with optimistic locking: itself and its copies
    end

    # Whether the work has saved a record whose model has an after_commit callback.
    def deferred? = @deferred

    # Takes a transaction that has just begun. Rails has no public way to separate a savepoint's callbacks.
    def separate(transaction)
      transaction.instance_variable_set(:@run_commit_callbacks, true)
      transaction.define_singleton_method(:full_rollback?) { true } # Rails then restores the records in memory.
      hold = method(:hold)
      transaction.define_singleton_method(:commit_records) { hold.call(self) }
    end

    # Call it before a record is saved, which must find the record as a commit leaves it. Its earlier callbacks then
    # run on the copy, and so see the earlier changes.
    def detach(record)
      transaction, copy = @snapshots.delete(record)
      return unless transaction

      substitute(transaction, record, copy) if copy
      @first_states[record] ||= record.instance_variable_get(:@_start_transaction_state)
      record.committed!(should_run_callbacks: false)
    end

    # Yields a callable that runs the callbacks of each transaction, and returns the block's results.
    def commit
      @snapshots.to_a.each { |record, (_, copy)| detach(record) if copy && changed?(record, copy) }
      @held.map do |transaction|
        @locked.each_value { |records| share_lock_version(records) }
        yield transaction.method(:commit_records)
      end
    end

    # The route may try again with the same records, so one that the work has created must be new again.
    def roll_back
      @held.reverse_each(&:rollback_records)
      @first_states.each do |record, state|
        record.instance_variable_set(:@_start_transaction_state, state)
        record.rolledback!(force_restore_state: true, should_run_callbacks: false)
      end
    end

    private

    def substitute(transaction, record, copy)
      transaction.records.map! { |other| other.equal?(record) ? copy : other }
      (@locked[record] ||= [record]) << copy if record.locking_enabled?
    end

    def changed?(record, copy) = record.saved_changes != copy.saved_changes || record.attributes != copy.attributes

    def callbacks?(model) = !model._commit_callbacks.empty? || !model._rollback_callbacks.empty?

    # A callback that saves its copy would otherwise find it stale.
    def share_lock_version(records)
      column = records.first.class.locking_column
      version = records.map { |record| record[column].to_i }.max
      records.reject(&:frozen?).each { |record| record.instance_variable_get(:@attributes).write_from_database(column, version) }
    end

    def hold(transaction)
      transaction.singleton_class.remove_method(:commit_records)
      @held << transaction
      transaction.records&.grep(ActiveRecord::Base)&.uniq(&:__id__)&.each do |record|
        @deferred ||= !record.class._commit_callbacks.empty?
        @snapshots[record] = [transaction, (copy_of(record) if callbacks?(record.class))]
      end
    end

    def copy_of(record)
      record.clone.tap do |copy|
        copy.instance_variable_set(:@attributes, record.instance_variable_get(:@attributes).deep_dup)
        copy.instance_variable_set(:@mutations_from_database, nil)
      end
    end
  end
end

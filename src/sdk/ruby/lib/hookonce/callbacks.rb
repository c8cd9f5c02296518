# frozen_string_literal: true

module Hookonce
  # Holds the after_commit callbacks of each of the work's transactions until ours has ended. Rails would merge them,
  # and run each row's only once: after a create and an update, after_update_commit would never run.
  class Callbacks
    def initialize
      @held = []
      @snapshots = {}.compare_by_identity # for each record: its transaction, and its copy from the end of that
    end

    # Takes a transaction that has just begun. Rails has no public way to separate a savepoint's callbacks.
    def separate(transaction)
      return unless transaction.instance_variable_defined?(:@run_commit_callbacks)

      transaction.instance_variable_set(:@run_commit_callbacks, true)
      hold = method(:hold)
      transaction.define_singleton_method(:commit_records) { hold.call(self) }
    end

    # Call it before a record is saved. Its earlier callbacks then run on the copy, and so see the earlier changes.
    def detach(record)
      transaction, copy = @snapshots.delete(record)
      return unless copy

      transaction.records.map! { |other| other.equal?(record) ? copy : other }
      record.committed!(should_run_callbacks: false)
    end

    # Yields a callable that runs the callbacks of each transaction, and returns the block's results.
    def commit
      @snapshots.to_a.each { |record, (_, copy)| detach(record) unless record.saved_changes == copy.saved_changes }
      @held.map { |transaction| yield transaction.method(:commit_records) }
    end

    def roll_back = @held.reverse_each(&:rollback_records)

    private

    def hold(transaction)
      transaction.singleton_class.remove_method(:commit_records)
      @held << transaction
      transaction.records&.grep(ActiveRecord::Base)&.uniq(&:__id__)&.each do |record|
        @snapshots[record] = [transaction, copy_of(record)] unless record.class._commit_callbacks.empty?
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

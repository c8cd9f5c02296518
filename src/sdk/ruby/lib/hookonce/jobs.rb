# frozen_string_literal: true

module Hookonce
  # Holds the Active Job jobs of one transaction until its commit. A job that started earlier would not find the
  # transaction's rows. Only some versions and settings of Rails wait by themselves.
  class Jobs
    # The model in which an adapter stores jobs. On the transaction's connection, they commit with the mark.
    MODELS = { 'ActiveJob::QueueAdapters::DelayedJobAdapter' => 'Delayed::Job',
               'ActiveJob::QueueAdapters::GoodJobAdapter' => 'GoodJob::Job',
               'ActiveJob::QueueAdapters::SolidQueueAdapter' => 'SolidQueue::Job' }.freeze

    # Prepended to ActiveJob::Base. Outside Jobs#hold it changes nothing.
    module Enqueue
      def enqueue(...)
        jobs = Thread.current[:hookonce_jobs]
        jobs ? jobs.add(self) { super(...) } : super(...)
      end
    end

    # Prepended to ActiveJob, whose bulk method bypasses enqueue.
    module EnqueueAll
      def perform_all_later(*list)
        jobs = Thread.current[:hookonce_jobs]
        return super unless jobs

        list.flatten.each { |job| jobs.add(job) { super([job]) } }
        nil
      end
    end

    ActiveSupport.on_load(:active_job) do
      # In development, Rails loads a copied file again after each change.
      unless ancestors.any? { |ancestor| ancestor.name == Enqueue.name }
        prepend Enqueue
        ActiveJob.singleton_class.prepend(EnqueueAll) if ActiveJob.respond_to?(:perform_all_later)
      end
    end

    def self.holding? = !Thread.current[:hookonce_jobs].nil?

    def initialize(connection)
      @connection = connection
      @pool = connection.pool
      @held = []
    end

    # The block runs the transaction, and sets its state as soon as it has begun.
    def hold
      Thread.current[:hookonce_jobs] = self
      yield
    ensure
      Thread.current[:hookonce_jobs] = nil
    end

    attr_writer :state

    # Returns whether a job is enqueued after the commit, so that a crash could lose it.
    def deferred? = @deferred

    # Calls the block, which enqueues the job, now or in release. Returns what enqueue would.
    def add(job, &enqueue)
      return yield if @state.nil? || @state.rolledback?

      @deferred = true if @state.committed? # The caller is an after_commit callback.
      return run_inline(job, &enqueue) if inline?(job)

      same_connection?(job) ? add_to_transaction(job, &enqueue) : postpone(job, enqueue)
    end

    # Enqueues the jobs, except those of a nested transaction that was rolled back. Returns the errors.
    def release
      @held.filter_map do |job, data, state, enqueue|
        next if state&.rolledback?

        restore(job, data)
        enqueue.call
        job.try(:enqueue_error)
      rescue StandardError, ScriptError => e
        e
      end
    end

    private

    def inline?(job) = job.queue_adapter.instance_of?(ActiveJob::QueueAdapters::InlineAdapter)

    def same_connection?(job)
      MODELS[job.queue_adapter.class.name]&.safe_constantize.try(:connection_pool).equal?(@pool)
    end

    # Since Rails 7.2, a job's class can make even an inline job wait for the commit.
    def run_inline(job)
      @deferred = true if [true, :always].include?(job.class.try(:enqueue_after_transaction_commit))
      yield
    end

    def postpone(job, enqueue)
      @deferred = true
      @held << [job, job.serialize.deep_dup, @connection.current_transaction.state, enqueue]
      job.successfully_enqueued = true if job.respond_to?(:successfully_enqueued=)
      job
    end

    # A job without an id has not been stored: enqueue_after_transaction_commit makes Rails hold it.
    def add_to_transaction(job)
      yield.tap { @deferred = true if job.try(:successfully_enqueued?) && !job.provider_job_id }
    end

    # A job is serialized with its context, such as the locale, which may have changed since the work enqueued it.
    def restore(job, data)
      now = job.serialize
      context = data.reject { |name, value| now[name] == value }
      job.define_singleton_method(:serialize) { super().merge(context) }
    end
  end
end

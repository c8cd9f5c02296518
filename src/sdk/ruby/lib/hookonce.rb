# frozen_string_literal: true

require 'active_record'
require 'active_support/core_ext/object'
require 'active_support/core_ext/string/inflections'
require_relative 'hookonce/version'
require_relative 'hookonce/errors'
require_relative 'hookonce/log'
require_relative 'hookonce/forward'
require_relative 'hookonce/marks'
require_relative 'hookonce/guard'
require_relative 'hookonce/callbacks'
require_relative 'hookonce/nesting'
require_relative 'hookonce/handle'
require_relative 'hookonce/slots'
require_relative 'hookonce/jobs'
require_relative 'hookonce/busy_wait'
require_relative 'hookonce/work'
require_relative 'hookonce/transaction'
require_relative 'hookonce/engine' if defined?(Rails::Engine) && defined?(ActionDispatch::Railtie)

# Applies each webhook that hookonce forwards exactly once.
module Hookonce
  class << self
    # Runs the block in a transaction that also stores the request's key, and skips it if the key is stored already.
    # Call it after you have verified the provider's signature, and respond with the headers that it returns:
    #
    #   head :ok, Hookonce.once(request) { Order.create!(...) }
    #
    # request  a request of Rails, Sinatra or Rack, or its env
    # db       a model of the database that the block writes to; by default ApplicationRecord or ActiveRecord::Base
    # secret   overrides HOOKONCE_SECRET
    #
    # Raises Rejected, NotApplied, or the block's own error. In Rails it also raises Unfinished.
    def once(request, db = default_db, secret: nil, &work)
      check_arguments(db, work)
      env = env_of(request)
      Forward.claim(env, 'active-record', 'function', secret) do |forward|
        next inside_another(db.connection_pool, &work) if !forward && Jobs.holding?

        Transaction.run(db.connection_pool, forward) { |connection| without_response(env) { work.call(connection) } }
      end
    rescue Unfinished => e
      # Only the engine's middleware can keep the confirmation when an error ends the request.
      env.key?('hookonce.unfinished') ? raise(env['hookonce.unfinished'] = e) : e.confirmation
    end

    private

    def inside_another(pool)
      pool.with_connection { |connection| connection.transaction(requires_new: true) { yield connection } }
      {}
    end

    def default_db = defined?(::ApplicationRecord) ? ::ApplicationRecord : ActiveRecord::Base

    def check_arguments(db, work)
      raise ArgumentError, 'Hookonce.once needs a block. As an argument, write it with { }, not do ... end' unless work
      return if db.is_a?(Class) && db <= ActiveRecord::Base

      raise ArgumentError, "Hookonce.once needs an Active Record class as its database, not an instance of #{db.class}"
    end

    def env_of(request)
      env = request.respond_to?(:env) ? request.env : request
      return env if env.is_a?(Hash) && env.key?('REQUEST_METHOD')

      raise ArgumentError, "Hookonce.once needs a Rack request or its env, not this #{request.class}"
    end

    # A duplicate skips the block, and an error status in it would not roll back. So the block must not respond.
    def without_response(env)
      controller = env['action_controller.instance']
      responded = controller&.performed?
      yield
      raise NotApplied, 'respond after Hookonce.once, not in its block' if !responded && controller&.performed?

      true
    end
  end
end

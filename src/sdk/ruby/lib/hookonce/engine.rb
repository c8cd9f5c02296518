# frozen_string_literal: true

module Hookonce
  # Gives a Rails application the concern ApplyOnce, the task hookonce:install:migrations, and the errors' statuses.
  class Engine < Rails::Engine
    # Rack middleware that confirms an Unfinished request. It runs outside Rails' exception pages, which drop headers.
    class ConfirmUnfinished
      def initialize(app)
        @app = app
      end

      def call(env)
        env['hookonce.unfinished'] = nil # tells Hookonce.once that it may raise
        response = @app.call(env)
        return response unless (error = env['hookonce.unfinished'])

        response[2].try(:close)
        error.response
      end
    end

    engine_name 'hookonce'
    config.app_middleware.insert_before ActionDispatch::ShowExceptions, ConfirmUnfinished
    config.action_dispatch.rescue_responses.merge!(InvalidKey.name => :bad_request, InvalidSignature.name => :forbidden)
  end
end

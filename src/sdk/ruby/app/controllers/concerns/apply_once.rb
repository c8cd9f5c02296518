# frozen_string_literal: true

# Applies each webhook that hookonce forwards exactly once. Run the migration, set HOOKONCE_SECRET, and add to
# your controller:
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

  # Records that the webhook with this key has been applied. It must be in the database that the action writes to.
  class Mark < defined?(ApplicationRecord) ? ApplicationRecord : ActiveRecord::Base
    self.table_name = 'webhook_marks'
  end

  # Adds the callback to controllers that you do not own, such as an engine's. Call it in config.to_prepare.
  def self.wrap(*controllers)
    controllers.each { |controller| controller.include(self).prepend_around_action(:apply_once) }
  end

  private

  # Override it to name a model of another database.
  def apply_once_db = Mark

  # Override it to take the secret from somewhere other than HOOKONCE_SECRET.
  def apply_once_secret = nil

  def apply_once(&action)
    secret = (apply_once_secret if request.headers['Hookonce-Key'])
    Hookonce::Forward.claim(request.env, 'rails', 'middleware', secret) do |forward|
      forward ? apply_once_headers(commit_with_mark(forward, &action)) : yield
    end
  rescue Hookonce::Rejected, Hookonce::Unfinished => e
    logger&.error("hookonce: #{e.message}")
    self.status, headers, self.response_body = e.response
    apply_once_headers(headers)
  end

  # Returns the protocol's headers, or nil after an error status.
  def commit_with_mark(forward)
    duplicate = true
    headers = Hookonce::Transaction.run(apply_once_db.connection_pool, forward, table: Mark.table_name) do
      duplicate = false
      yield
      response.successful?
    end
    head(:ok, cache_control: 'no-store') if duplicate
    headers
  end

  # Before Rails 7.1, the names of response headers are case-sensitive.
  def apply_once_headers(headers)
    headers&.each { |name, value| response.headers[name.split('-').map(&:capitalize).join('-')] = value }
  end
end

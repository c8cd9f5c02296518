# frozen_string_literal: true

# A Rails application with ApplyOnce in app/controllers/concerns. tests/lib/stack_apps.py describes the modes of its route.
require 'logger'
require 'fileutils'
require 'rails'
require 'active_record/railtie'
require 'action_controller/railtie'

ENV['DATABASE_URL'] = ENV.fetch('APP_DATABASE').sub('mysql:', 'mysql2:').sub(%r{sqlite://(.*)}, 'sqlite3:\1?timeout=300000')

class Shop < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = 'test'
  config.logger = Logger.new($stderr)
  config.log_level = :error
  config.active_record.dump_schema_after_migration = false
end
Shop.initialize!
Shop.routes.draw { post 'stripe', to: 'webhooks#create' }

class ApplicationRecord < ActiveRecord::Base
  self.abstract_class = true
end

class Order < ApplicationRecord
  after_commit { FileUtils.touch('committed') }
end

class Customer < ApplicationRecord; end

class WebhooksController < ActionController::Base
  include ApplyOnce
  skip_forgery_protection
  before_action :wait_without_the_global_lock, if: -> { ENV['DATABASE_URL'].start_with?('sqlite') }
  around_action(if: -> { File.read('mode') == 'outer' }) { |_, action| Order.transaction(&action) }
  around_action :apply_once
  rescue_from(KeyError) { head :ok }

  def create
    mode = File.read('mode')
    prepare(mode)
    Order.create!(session_id: JSON.parse(request.raw_post).dig('data', 'object', 'id')) unless mode == 'swallow'
    mode = stall if mode == 'stall'
    raise(mode == 'rescued' ? KeyError : RuntimeError) if %w[raise rescued].include?(mode)
    raise ActiveRecord::Rollback if mode == 'abandon'

    throw :halt if mode == 'throw'
    render plain: 'from the route', status: Integer(mode, exception: false) || 201
  end

  private

  # What Rails 8 does by itself. Otherwise a request that waits for SQLite stops the one that it waits for.
  def wait_without_the_global_lock
    ApplicationRecord.connection.raw_connection.busy_handler { sleep(0.01) }
  end

  def prepare(mode)
    case mode
    when 'swallow' then Order.create!(session_id: nil)
    when 'duplicate' then Customer.create!(id: 1)
    when 'or rollback' then Order.connection.execute('INSERT OR ROLLBACK INTO customers VALUES (1)')
    when 'nested' then Order.transaction { Order.create!(session_id: 'undone') && raise(ActiveRecord::Rollback) }
    when 'reconnect' then Order.connection.reconnect!
    end
  rescue ActiveRecord::StatementInvalid
    nil
  end

  def stall
    FileUtils.touch('stalled')
    sleep 0.01 while File.empty?('stalled')
    File.read('stalled')
  end
end

if ENV['MIGRATE']
  require 'rake'
  Shop.load_tasks
  Rake::Task['db:migrate'].invoke
end

run(lambda do |env|
  File.write('keys', "#{env['HTTP_HOOKONCE_KEY']}\n", mode: 'ab')
  catch(:halt) { Shop.call(env) } || [401, {}, []] # as Warden does
end)

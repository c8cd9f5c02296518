# frozen_string_literal: true

# A Rails application with the gem, or with a copy of ApplyOnce in app/controllers/concerns. With FUNCTION it calls
# Hookonce.once, and otherwise it uses the concern. tests/lib/stack_apps.py describes the modes of its route.
# With JOBS it has Active Job, and the file "queue" makes the work enqueue a job.
require 'logger'
require 'fileutils'
require 'openssl'
require 'rails'
require 'active_record/railtie'
require 'action_controller/railtie'
%w[active_job/railtie delayed_job_active_record].each { |name| require name } if ENV['JOBS']
require 'hookonce' if ENV['GEM_HOME']

ENV['DATABASE_URL'] = ENV.fetch('APP_DATABASE').sub('mysql:', 'mysql2:').sub(%r{sqlite://(.*)}, 'sqlite3:\1?timeout=300000')

class Shop < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = 'test'
  config.logger = Logger.new('log')
  config.log_level = :warn
  config.i18n.available_locales = %i[en de]
  config.active_record.dump_schema_after_migration = false
end
Shop.initialize!
Shop.routes.draw { post 'stripe', to: ENV['FUNCTION'] ? 'function#create' : 'concern#create' }

class ApplicationRecord < ActiveRecord::Base
  self.abstract_class = true
end

class Order < ApplicationRecord
  after_commit { File.read('mode') == 'late' ? raise('after_commit fails') : FileUtils.touch('committed') }

  attr_accessor :follow_up

  after_create_commit { follow_up&.perform_later(id) }
end

class Customer < ApplicationRecord; end

if ENV['JOBS']
  # A queue with a prompt worker: appends to the file "jobs" whether another connection sees the job's order.
  class Recorder
    def enqueue(job)
      raise IOError, 'the queue is down' if File.read('queue') == 'down'

      seen = Thread.new { Order.connection_pool.with_connection { Order.exists?(job.arguments.first) } }.value
      File.write('jobs', "#{seen ? 'seen' : 'unseen'} #{job.serialize['locale']}#{' later' if job.scheduled_at}\n", mode: 'a')
    end

    def enqueue_at(job, _time) = enqueue(job)

    def enqueue_after_transaction_commit? = false
  end

  class Fulfil < ActiveJob::Base
    self.queue_adapter = Recorder.new

    def perform(id) = Customer.create!(id: id + 1)
  end

  class PatientFulfil < Fulfil
    try(:enqueue_after_transaction_commit=, Rails::VERSION::MAJOR < 8 ? :always : true)
  end

  class InlineFulfil < Fulfil
    self.queue_adapter = :inline
  end

  class PatientInlineFulfil < PatientFulfil
    self.queue_adapter = :inline

    def perform(_id) = File.write('transaction', Order.connection.transaction_open? ? 'open' : 'closed')
  end

  class DelayedFulfil < Fulfil
    self.queue_adapter = :delayed_job
  end
end

module Work
  class << self
    def authentic?(env, body)
      secret = ENV.fetch('STRIPE_WEBHOOK_SECRET') { return true }
      header = env['HTTP_STRIPE_SIGNATURE'].to_s
      header.split(',').include?("v1=#{OpenSSL::HMAC.hexdigest('SHA256', secret, "#{header[/t=(\d+)/, 1]}.#{body}")}")
    end

    # Returns the mode in which the work has ended.
    def call(body)
      mode = File.read('mode')
      prepare(mode)
      order = Order.create!(session_id: JSON.parse(body).dig('data', 'object', 'id')) unless mode == 'swallow'
      enqueue(order, File.read('queue')) if File.exist?('queue')
      finish(mode == 'stall' ? stall : mode)
    end

    private

    def prepare(mode)
      case mode
      when 'swallow' then Order.create!(session_id: nil)
      when 'duplicate' then savepoint { Customer.create!(id: 1) }
      when 'or rollback' then Order.connection.execute('INSERT OR ROLLBACK INTO customers VALUES (1)')
      when 'nested' then savepoint { Order.create!(session_id: 'undone') && raise(ActiveRecord::Rollback) }
      when 'reconnect' then Order.connection.reconnect!
      end
    rescue ActiveRecord::StatementInvalid
      nil
    end

    # The concern turns every transaction into a savepoint.
    def savepoint(&block) = Order.transaction(requires_new: ENV.key?('FUNCTION'), &block)

    def enqueue(order, way)
      case way
      when 'rolled back' then savepoint { Fulfil.perform_later(order.id) && raise(ActiveRecord::Rollback) }
      when 'in German' then I18n.with_locale(:de) { Fulfil.set(wait: 60).perform_later(order.id) }
      when 'in bulk' then ActiveJob.perform_all_later(Fulfil.new(order.id))
      when 'unserializable' then Fulfil.perform_later(Object.new)
      when /^after the commit, (.*)/ then order.follow_up = job_class(Regexp.last_match(1))
      else job_class(way).perform_later(order.id)
      end
    end

    def job_class(way)
      { 'inline' => InlineFulfil, 'in the database' => DelayedFulfil, 'Rails waits' => PatientFulfil,
        'Rails waits, inline' => PatientInlineFulfil }.fetch(way, Fulfil)
    end

    def finish(mode)
      truncate(mode) if mode.include?('truncate')
      raise(mode == 'rescued' ? KeyError : RuntimeError) if %w[raise rescued truncate].include?(mode)
      raise ActiveRecord::Rollback if mode == 'abandon'

      throw :halt if mode == 'throw'
      mode
    end

    def truncate(mode)
      statement = proc { Order.connection.execute('TRUNCATE TABLE scratch') }
      mode == 'nested truncate' ? savepoint(&statement) : statement.call
    end

    def stall
      FileUtils.touch('stalled')
      sleep 0.01 while File.empty?('stalled')
      File.read('stalled')
    end
  end
end

class BaseController < ActionController::Base
  skip_forgery_protection
  around_action(if: -> { File.read('mode') == 'outer' }) { |_, action| Order.transaction(&action) }
  rescue_from(KeyError) { head :ok }
end

class ConcernController < BaseController
  include ApplyOnce
  around_action :apply_once

  def create
    return head :bad_request unless Work.authentic?(request.env, body = request.body.read)

    render plain: 'from the route', status: Integer(Work.call(body), exception: false) || 201
  end
end

class FunctionController < BaseController
  def create
    return head :bad_request unless Work.authentic?(request.env, body = request.body.read)

    headers = Hookonce.once(request) do
      mode = Work.call(body)
      head :not_found if mode == 'respond'
      return head :ok if mode == 'return'
    end
    head :created, headers
  end
end

if ENV['MIGRATE']
  require 'rake'
  Shop.load_tasks
  Rake::Task['hookonce:install:migrations'].invoke if ENV['GEM_HOME']
  Rake::Task['db:migrate'].invoke
end

run(lambda do |env|
  File.write('keys', "#{env['HTTP_HOOKONCE_KEY']}\n", mode: 'ab')
  catch(:halt) { Shop.call(env) } || [401, {}, []] # as Warden does
end)

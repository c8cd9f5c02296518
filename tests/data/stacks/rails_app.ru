# frozen_string_literal: true

# A Rails application with the gem, or with a copy of ApplyOnce in app/controllers/concerns. With FUNCTION it calls
# Hookonce.once, and otherwise it uses the concern. tests/lib/apps/stack_apps.py describes the modes of its route.
# With JOBS it has Active Job, and the file "queue" makes the work enqueue a job.
require 'logger'
require 'fileutils'
require 'openssl'
require 'rails'
require 'active_record/railtie'
require 'action_controller/railtie'
%w[active_job/railtie delayed_job_active_record].each { |name| require name } if ENV['JOBS']
require 'hookonce' if ENV['GEM_HOME'] || ENV['RUBYLIB']

ENV['DATABASE_URL'] = ENV.fetch('APP_DATABASE').sub('mysql:', 'mysql2:').sub(%r{sqlite://(.*)}, 'sqlite3:\1?timeout=300000')
ENV['APP_ISOLATION']&.then do |level|
  ENV['DATABASE_URL'] += "?init_command=SET SESSION TRANSACTION ISOLATION LEVEL #{level}".gsub(' ', '%20')
end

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
Shop.routes.draw do
  post 'stripe', to: 'plain#create', constraints: ->(request) { request.raw_post.include?('"plain"') }
  post 'stripe', to: ENV['FUNCTION'] ? 'function#create' : 'concern#create'
end

class ApplicationRecord < ActiveRecord::Base
  self.abstract_class = true
end

class Order < ApplicationRecord; end

# Its callbacks add the flag deferred-jobs.
class WatchedOrder < Order
  after_commit { File.read('mode') == 'late' ? raise('after_commit fails') : FileUtils.touch('committed') }

  attr_accessor :follow_up

  after_create_commit { follow_up&.perform_later(id) }
end

class Customer < ApplicationRecord; end

class Row < ApplicationRecord
  self.table_name = 'orders'
  attr_accessor :afterwards

  after_commit { afterwards&.call }
end

# Each callback writes an order that names it.
class Ticket < Row
  after_create_commit { note('created') }
  after_update_commit { note("changed to #{session_id}") if saved_change_to_session_id? }
  after_destroy_commit { note('destroyed') }
  after_rollback { File.write('rolled back', session_id) }

  def note(text) = Row.create!(session_id: "#{text};")
end

# A callback that belongs to no model, like those of the gem after_commit_everywhere.
class CommitCallback
  def initialize(&block) = @block = block
  def trigger_transactional_callbacks? = true
  def before_committed! = nil
  def committed!(**) = @block.call
  def rolledback!(**) = nil
end

class InvalidRow < Row
  before_validation { Row.create!(session_id:) }
  validates :session_id, absence: true
end

# The steps of tests/lib/apps/stack_behaviours.py.
class Steps
  def initialize(connection, raw: false)
    @connection = connection
    @raw = raw
  end

  def run(steps) = steps.each { |verb, *arguments| send("step_#{verb.tr(' ', '_')}", *arguments) }

  private

  # After a BEGIN, create! would commit that transaction. In another thread, it would take another connection.
  def step_insert(name)
    @raw ? @connection.execute("INSERT INTO orders (session_id) VALUES ('#{name}')") : Row.create!(session_id: name)
  end

  def step_sql(text)
    @raw = true
    @connection.execute(text)
  end

  def step_raise = raise('a step fails')
  def step_nested(steps) = Row.transaction { run(steps) }
  def step_rollback = raise(ActiveRecord::Rollback)
  def step_invalid(name) = InvalidRow.new(session_id: name).save
  def step_sleep(milliseconds) = sleep(milliseconds / 1000.0)
  def step_stall = Work.stall == 'raise' && step_raise
  def step_pool_read = Thread.new { Row.connection_pool.with_connection { Row.count } }.join
  def step_close = Row.connection_pool.release_connection
  def step_after_commit(steps) = Row.last.update!(afterwards: -> { Steps.new(Row.connection).run(steps) })
  def step_ruby(code) = instance_eval(code)

  def step_catch(steps)
    run(steps)
  rescue StandardError
    nil
  end

  def step_parallel(*branches)
    results = Queue.new
    threads = branches.map do |steps|
      Thread.new do
        results << Steps.new(@connection, raw: true).run(steps)
      rescue StandardError => e
        results << e
      end
    end
    threads.each { results.pop.then { |result| raise result if result.is_a?(Exception) } }
  end
end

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
      way = File.read('queue') if File.exist?('queue')
      model = ['', 'duplicate', 'stall'].include?(mode) && !way&.start_with?('after the commit') ? Order : WatchedOrder
      order = model.create!(session_id: JSON.parse(body).dig('data', 'object', 'id')) unless mode == 'swallow'
      enqueue(order, way) if way
      finish(mode == 'stall' ? stall : mode)
    end

    def stall
      FileUtils.touch('stalled')
      sleep 0.01 while File.empty?('stalled')
      File.read('stalled')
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

    def savepoint(&block) = Order.transaction(&block)

    def enqueue(order, way)
      case way
      when 'rolled back' then savepoint { Fulfil.perform_later(order.id) && raise(ActiveRecord::Rollback) }
      when 'in German' then I18n.with_locale(:de) { Fulfil.set(wait: 60).perform_later(order.id) }
      when 'in bulk' then ActiveJob.perform_all_later(Fulfil.new(order.id))
      when 'unserializable' then Fulfil.perform_later(Object.new)
      when /^after the commit, (.*)/ then order.follow_up = job_class(Regexp.last_match(1))
      when /^from a callback without a model, (.*)/ then enqueue_after_commit(order, job_class(Regexp.last_match(1)))
      else job_class(way).perform_later(order.id)
      end
    end

    def enqueue_after_commit(order, job)
      Order.connection.add_transaction_record(CommitCallback.new { job.perform_later(order.id) })
    end

    def job_class(way)
      { 'inline' => InlineFulfil, 'in the database' => DelayedFulfil, 'Rails waits' => PatientFulfil,
        'Rails waits, inline' => PatientInlineFulfil }.fetch(way, Fulfil)
    end

    def finish(mode)
      Order.connection.execute('TRUNCATE TABLE scratch') if mode.include?('truncate')
      raise(mode == 'rescued' ? KeyError : RuntimeError) if %w[raise rescued truncate].include?(mode)
      raise ActiveRecord::Rollback if mode == 'abandon'

      throw :halt if mode == 'throw'
      mode
    end
  end
end

class BaseController < ActionController::Base
  skip_forgery_protection
  around_action(if: -> { File.read('mode') == 'outer' }) { |_, action| Order.transaction(&action) }
  rescue_from(KeyError) { head :ok }

  private

  def event = @event ||= JSON.parse(request.raw_post).dig('data', 'object')

  def play(member, connection = Row.connection) = Steps.new(connection).run(event.fetch(member, []))

  def second_call(headers)
    event['second'] ? Hookonce.once(request) { |connection| play('second', connection) } : headers
  rescue Hookonce::NotApplied
    event['ignore_second'] ? headers : raise
  end
end

class PlainController < BaseController
  def create
    %w[steps second].each { |member| play(member) }
    head :created
  end
end

class ConcernController < BaseController
  include ApplyOnce
  around_action :apply_once

  def create
    return head :bad_request unless Work.authentic?(request.env, body = request.raw_post)
    return play('steps') && head(:created, second_call({})) if event['steps']

    render plain: 'from the route', status: Integer(Work.call(body), exception: false) || 201
  end
end

class FunctionController < BaseController
  def create
    return head :bad_request unless Work.authentic?(request.env, body = request.raw_post)

    headers = Hookonce.once(request) do |connection|
      next play('steps', connection) if event['steps']

      mode = Work.call(body)
      head :not_found if mode == 'respond'
      return head :ok if mode == 'return'
    end
    head :created, second_call(headers)
  end
end

if ENV['MIGRATE']
  require 'rake'
  Shop.load_tasks
  Rake::Task['hookonce:install:migrations'].invoke if ENV['GEM_HOME']
  Rake::Task['db:migrate'].invoke
  ActiveRecord::Base.connection_pool.release_connection
end

run(lambda do |env|
  File.write('keys', "#{env['HTTP_HOOKONCE_KEY']}\n", mode: 'ab')
  catch(:halt) { Shop.call(env) } || [401, {}, []] # as Warden does
end)

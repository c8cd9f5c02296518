# frozen_string_literal: true

# A Rails action that fails as the event's member "fault" says. The error page is that of the environment development.
require 'logger'
require 'rails'
require 'action_controller/railtie'

class Shop < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.eager_load = false
  config.consider_all_requests_local = true
  config.secret_key_base = 'test'
end
Shop.initialize!
Shop.routes.draw { post 'stripe', to: 'webhooks#create' }

class OutOfStock < StandardError; end

class WebhooksController < ActionController::Base
  skip_forgery_protection

  def create
    raise params[:fault] == 'stock' ? OutOfStock : RangeError, "nothing left for #{params[:order]}"
  end
end

run Shop

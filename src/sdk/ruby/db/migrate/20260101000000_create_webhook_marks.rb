# frozen_string_literal: true

# The table of Hookonce.once and ApplyOnce. Without the gem, copy this file to db/migrate.
class CreateWebhookMarks < ActiveRecord::Migration[6.1]
  def change
    create_table :webhook_marks, id: { type: :string, limit: 64 } do |t|
      t.datetime :created_at, null: false
    end
  end
end

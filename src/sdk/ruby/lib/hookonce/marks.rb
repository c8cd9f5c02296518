# frozen_string_literal: true

module Hookonce
  # The statements of the protocol, on one connection.
  class Marks
    INCOMPLETE_ROLLBACK = 1196 # MySQL's warning that a rollback has left changes in place
    NO_SAVEPOINTS = 1178 # MariaDB's error for a savepoint in a transaction that has used an Aria table

    # The number of a MySQL error or warning: mysql2, Trilogy and Rails' SQLWarning each have their own name for it.
    def self.mysql_code(error) = (error&.cause.try(:error_number) || error&.cause.try(:error_code) || error.try(:code)).to_i

    def initialize(connection, table)
      @connection = connection
      @name = table
      @table = connection.quote_table_name(table)
    end

    def mysql? = @connection.adapter_name.match?(/mysql|trilogy/i)

    # Returns whether the key is new. If another request has just inserted it, waits for that transaction.
    def insert(key)
      conflict = ' ON CONFLICT (id) DO NOTHING' if @connection.supports_insert_conflict_target?
      values = "#{@connection.quote(key)}, CURRENT_TIMESTAMP"
      @connection.update("INSERT INTO #{@table} (id, created_at) VALUES (#{values})#{conflict}", 'Hookonce') == 1
    rescue ActiveRecord::RecordNotUnique
      false
    end

    def delete(key) = @connection.delete("DELETE FROM #{@table} WHERE id = #{@connection.quote(key)}", 'Hookonce')

    # The transaction keeps a proxy from asking a read replica.
    def committed?(key)
      @connection.transaction { rows("SELECT 1 FROM #{@table} WHERE id = #{@connection.quote(key)}").any? }
    end

    # Returns whether the transaction has written to a table that cannot roll back, such as a MyISAM table.
    def irreversible?
      return false unless mysql?

      @connection.create_savepoint('hookonce_probe')
      @connection.rollback_to_savepoint('hookonce_probe')
      rows('SHOW WARNINGS').any? { |_level, code| code.to_i == INCOMPLETE_ROLLBACK }
    rescue ActiveRecord::ActiveRecordError => e
      # With db_warnings_action = :raise, Rails raises the warning.
      [INCOMPLETE_ROLLBACK, NO_SAVEPOINTS].include?(Marks.mysql_code(e)) || raise
    end

    # A duplicate writes nothing, so irreversible? cannot tell it that the mark may be that of a failed attempt.
    def table_irreversible?
      mysql? && rows(<<~SQL).any?
        SELECT 1 FROM information_schema.tables JOIN information_schema.engines USING (engine)
        WHERE table_schema = DATABASE() AND table_name = #{@connection.quote(@name)} AND transactions = 'NO'
      SQL
    end

    # With a binary log of statements, MySQL refuses every write to InnoDB at READ COMMITTED.
    def read_committed_allowed?
      settings = rows("SHOW VARIABLES WHERE variable_name IN ('log_bin', 'sql_log_bin', 'binlog_format')").to_h
      settings.values_at('log_bin', 'sql_log_bin', 'binlog_format') != %w[ON ON STATEMENT]
    end

    private

    # Bypasses the query cache.
    def rows(sql) = @connection.exec_query(sql, 'Hookonce').rows
  end
end

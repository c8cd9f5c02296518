# frozen_string_literal: true

module Hookonce
  # The statements of the protocol, on one connection.
  class Marks
    INCOMPLETE_ROLLBACK = 1196 # MySQL's warning that a rollback has left changes in place
    NO_SAVEPOINTS = 1178 # MariaDB's error for a savepoint in a transaction that has used an Aria table
    COMMAND_DENIED = 1142 # MySQL's error for a missing privilege
    SAVEPOINT = 'hookonce_work'
    LIMIT_WAIT = "set_config('lock_timeout', CASE WHEN set_config('hookonce.timeout', current_setting('lock_timeout'), true) " \
                 "IS NOT NULL THEN '5s' END, true)"
    RESTORE_WAIT = "set_config('lock_timeout', current_setting('hookonce.timeout'), true)"

    # The number of a MySQL error or warning: mysql2, Trilogy and Rails' SQLWarning each have their own name for it.
    def self.mysql_code(error) = (error&.cause.try(:error_number) || error&.cause.try(:error_code) || error.try(:code)).to_i

    def initialize(connection, table)
      @connection = connection
      @name = table
      @table = connection.quote_table_name(table)
    end

    def mysql? = @connection.adapter_name.match?(/mysql|trilogy/i)

    # Returns whether the key is new. A retry waits five seconds for the attempt that holds its mark. The work then gets
    # the application's own timeout back.
    def insert(key)
      return insert_row(key, "SELECT %s FROM #{LIMIT_WAIT}", " RETURNING #{RESTORE_WAIT}") if cursor?(key)

      run('SET @hookonce_timeout = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = 5') if mysql?
      is_limited = mysql?
      insert_row(key)
    ensure
      run('SET innodb_lock_wait_timeout = @hookonce_timeout') if is_limited
    end

    def delete(id) = @connection.delete("DELETE FROM #{@table} WHERE id = #{@connection.quote(id)}", 'Hookonce')

    # Keeps a commit by the work from passing for a finished event. PostgreSQL evaluates a held cursor at the commit,
    # which therefore fails. Other databases commit a second row with the mark. The key is nil if there is no mark.
    def start_work(key)
      if cursor?(key)
        return run("DECLARE hookonce CURSOR WITH HOLD FOR SELECT current_setting('hookonce: the work must not commit')")
      end

      insert_row(unfinished(key)) if key
      @connection.create_savepoint(SAVEPOINT)
    end

    # Raises StatementInvalid if the transaction has ended or is aborted.
    def end_work(key) = cursor?(key) ? run('CLOSE hookonce') : @connection.release_savepoint(SAVEPOINT)

    def cursor?(key) = key && @connection.adapter_name.match?(/postg/i)

    def unfinished?(key) = existing(unfinished(key)).any?

    # Records that the work is complete. Returns false if the row of start_work has been rolled back.
    def finish(key)
      delete(unfinished(key)) == 1
    rescue ActiveRecord::StatementInvalid => e
      raise unless Marks.mysql_code(e) == COMMAND_DENIED

      @connection.update("INSERT IGNORE INTO #{@table} (id, created_at) SELECT '#{finished(key)}', created_at " \
                         "FROM #{@table} WHERE id = '#{unfinished(key)}'", 'Hookonce') == 1
    end

    # Records that a failed attempt has written to a table that cannot roll back.
    def record_incomplete_rollback(key) = insert_row(no_rollback(key))

    # Returns why the key must not be confirmed, or nil, and yields each flag that its confirmation needs.
    # The transaction keeps a proxy from asking a read replica.
    def fault(key, &report)
      ids = @connection.transaction { existing(key, unfinished(key), finished(key), no_rollback(key)) }
      %w[no-rollback incomplete-rollback].each(&report) if ids.include?(no_rollback(key))
      return 'the mark was not committed' unless ids.include?(key)
      return if ids.include?(finished(key)) || !ids.include?(unfinished(key))

      "an attempt has committed part of this event's work and has not finished. Check its rows. " \
        "To run the work again: DELETE FROM #{@name} WHERE id LIKE '#{key[0, 53]}%'. " \
        "To accept the rows as they are: DELETE FROM #{@name} WHERE id = '#{unfinished(key)}'"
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

    # The database that MySQL's connection has selected; nil for the other kinds.
    def database = (rows('SELECT DATABASE()').dig(0, 0) if mysql?)

    # Returns to that database, if the work has selected another. The connection's next user expects it too.
    def select_again(name)
      run("USE #{@connection.quote_column_name(name)}") if name && name != database
    end

    # The values of MySQL's variables that decide the isolation level.
    def settings
      rows("SHOW VARIABLES WHERE Variable_name IN ('log_bin', 'sql_log_bin', 'binlog_format', " \
           "'transaction_isolation', 'tx_isolation')").map(&:last)
    end

    private

    def insert_row(id, source = 'VALUES (%s)', ending = '')
      conflict = ' ON CONFLICT (id) DO NOTHING' if @connection.supports_insert_conflict_target?
      row = format(source, "#{@connection.quote(id)}, CURRENT_TIMESTAMP")
      @connection.update("INSERT INTO #{@table} (id, created_at) #{row}#{conflict}#{ending}", 'Hookonce') == 1
    rescue ActiveRecord::RecordNotUnique
      false
    end

    def unfinished(key) = "#{key[0, 53]}-unfinished"

    def finished(key) = "#{key[0, 55]}-finished"

    def no_rollback(key) = "#{key[0, 52]}-no-rollback"

    def existing(*ids) = rows("SELECT id FROM #{@table} WHERE id IN (#{ids.map { @connection.quote(_1) }.join(', ')})").flatten

    def run(sql) = @connection.execute(sql, 'Hookonce')

    # Bypasses the query cache.
    def rows(sql) = @connection.exec_query(sql, 'Hookonce').rows
  end
end

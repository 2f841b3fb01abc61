# POST /transfers/ID books a debit and a credit in one transaction. A request gives up after five seconds.
require "active_record"
require "timeout"

ActiveRecord::Base.establish_connection("postgresql://postgres@db/postgres")
ActiveRecord::Base.connection_pool.with_connection do |connection|
  connection.execute(<<~SQL)
    create table if not exists entries (
      id bigserial primary key, transfer bigint, account text, amount integer, unique (transfer, account))
  SQL
end

class Entry < ActiveRecord::Base
  def self.book(transfer)
    transaction do
      create!(transfer: transfer, account: "customer", amount: -10)
      create!(transfer: transfer, account: "shop", amount: 10)
    end
  end
end

api = lambda do |env|
  transfer = env["PATH_INFO"][%r{\A/transfers/(\d+)\z}, 1]
  return [404, {}, []] unless transfer

  Timeout.timeout(5) { Entry.book(transfer) }
  [201, {}, []]
rescue ActiveRecord::RecordNotUnique
  [200, {}, []]
rescue Timeout::Error, ActiveRecord::ActiveRecordError => error
  warn "error: transfer #{transfer}: #{error.message}"
  [503, {}, []]
ensure
  ActiveRecord::Base.clear_active_connections!
end

run api

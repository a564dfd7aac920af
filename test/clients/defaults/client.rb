# Answers the queries of driver.ts with Active Record over mysql2, on one connection.
require 'active_record'

$stdout.sync = true
connection = nil
$stdin.each_line(chomp: true) do |line|
  port, _, sql = line.split("\t")
  connection ||= ActiveRecord::Base.establish_connection(
    adapter: 'mysql2', encoding: 'utf8mb4', host: '127.0.0.1', port: port,
    username: ENV['DB_USER'], password: ENV['DB_PASSWORD'], database: ENV['DB_NAME']
  ).connection
  puts ['rows', *connection.select_values(sql)].join("\t")
end

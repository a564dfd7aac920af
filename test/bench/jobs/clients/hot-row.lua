-- All clients of sysbench update the same row.

function thread_init()
  connection = sysbench.sql.driver():connect()
end

function event()
  connection:query("UPDATE counter SET n = n + 1 WHERE id = 1")
end

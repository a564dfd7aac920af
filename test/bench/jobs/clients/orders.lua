-- A small mix for sysbench with the five transactions of TPC-C, in its proportions. orders.sql has the tables.
-- It does not follow the specification, so its results compare with no others.

local WAREHOUSES, DISTRICTS_EACH, CUSTOMERS, ITEMS = 4, 10, 300, 3000
local random = sysbench.rand.uniform

function thread_init()
  connection = sysbench.sql.driver():connect()
end

local function run(sql, ...)
  connection:query(string.format(sql, ...))
end

local function number(sql, ...)
  return tonumber((connection:query_row(string.format(sql, ...))))
end

local function new_order(warehouse, district, customer)
  run("SELECT balance, notes FROM customer WHERE district = %d AND id = %d", district, customer)
  local order = 1 + number("SELECT orders FROM district WHERE id = %d FOR UPDATE", district)
  run("UPDATE district SET orders = %d WHERE id = %d", order, district)
  run("INSERT INTO orders VALUES (%d, %d, %d, NULL, NOW())", district, order, customer)
  local items = {}
  for n = 1, random(5, 15) do items[n] = random(1, ITEMS) end
  table.sort(items) -- All orders lock the stock in the same sequence, which avoids deadlocks.
  for n, item in ipairs(items) do
    local count = random(1, 10)
    local price = number("SELECT price FROM item WHERE id = %d", item)
    local left = number("SELECT quantity FROM stock WHERE warehouse = %d AND item = %d FOR UPDATE", warehouse, item)
    if left < count + 10 then left = left + 91 end
    run("UPDATE stock SET quantity = %d WHERE warehouse = %d AND item = %d", left - count, warehouse, item)
    run("INSERT INTO line VALUES (%d, %d, %d, %d, %d, NULL)", district, order, n, item, count * price)
  end
end

local function payment(warehouse, district, customer)
  local amount = random(1, 5000)
  run("UPDATE warehouse SET paid = paid + %d WHERE id = %d", amount, warehouse)
  run("UPDATE district SET paid = paid + %d WHERE id = %d", amount, district)
  run("SELECT balance, notes FROM customer WHERE district = %d AND id = %d FOR UPDATE", district, customer)
  run("UPDATE customer SET balance = balance - %d WHERE district = %d AND id = %d", amount, district, customer)
  run("INSERT INTO history VALUES (NULL, %d, %d, %d, NOW())", district, customer, amount)
end

local function order_status(_, district, customer)
  local order = number("SELECT IFNULL(MAX(id), 0) FROM orders WHERE district = %d AND customer = %d", district, customer)
  run("SELECT item, amount, delivered FROM line WHERE district = %d AND order_id = %d", district, order)
end

local function delivery(warehouse)
  for district = (warehouse - 1) * DISTRICTS_EACH + 1, warehouse * DISTRICTS_EACH do
    local order = number("SELECT IF(delivered < orders, delivered + 1, 0) FROM district WHERE id = %d FOR UPDATE", district)
    if order > 0 then
      run("UPDATE district SET delivered = %d WHERE id = %d", order, district)
      run("UPDATE orders SET carrier = %d WHERE district = %d AND id = %d", random(1, 10), district, order)
      run("UPDATE line SET delivered = NOW() WHERE district = %d AND order_id = %d", district, order)
    end
  end
end

local function stock_level(warehouse, district)
  local last = number("SELECT orders FROM district WHERE id = %d", district)
  run([[SELECT COUNT(DISTINCT item) FROM line JOIN stock USING (item)
    WHERE district = %d AND order_id > %d AND warehouse = %d AND quantity < 15]], district, last - 20, warehouse)
end

function event()
  local warehouse, dice = random(1, WAREHOUSES), random(1, 100)
  local district = (warehouse - 1) * DISTRICTS_EACH + random(1, DISTRICTS_EACH)
  local transaction = dice <= 45 and new_order or dice <= 88 and payment or dice <= 92 and order_status
    or dice <= 96 and delivery or stock_level
  run("BEGIN")
  transaction(warehouse, district, random(1, CUSTOMERS))
  run("COMMIT")
end

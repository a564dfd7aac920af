-- The tables of orders.lua. There are 4 warehouses, each with 10 districts of 300 customers and a stock of 3,000 items.

CREATE TABLE warehouse (id INT PRIMARY KEY, paid BIGINT NOT NULL);
CREATE TABLE district (id INT PRIMARY KEY, paid BIGINT NOT NULL, orders INT NOT NULL, delivered INT NOT NULL);
CREATE TABLE customer (district INT, id INT, balance BIGINT NOT NULL, notes VARCHAR(500), PRIMARY KEY (district, id));
CREATE TABLE item (id INT PRIMARY KEY, price INT NOT NULL, name VARCHAR(50));
CREATE TABLE stock (warehouse INT, item INT, quantity INT NOT NULL, notes VARCHAR(300), PRIMARY KEY (warehouse, item));
CREATE TABLE history (id INT PRIMARY KEY AUTO_INCREMENT, district INT, customer INT, amount INT, at DATETIME);
CREATE TABLE orders (
  district INT, id INT, customer INT, carrier INT, at DATETIME, PRIMARY KEY (district, id), KEY (district, customer)
);
CREATE TABLE line (
  district INT, order_id INT, n INT, item INT, amount INT, delivered DATETIME, PRIMARY KEY (district, order_id, n)
);

SET cte_max_recursion_depth = 3000;
INSERT INTO item
  WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 3000)
  SELECT n, 1 + n * 7919 % 100, CONCAT('item ', n) FROM s;
INSERT INTO warehouse SELECT id, 0 FROM item WHERE id <= 4;
INSERT INTO district SELECT id, 0, 0, 0 FROM item WHERE id <= 40;
INSERT INTO customer SELECT d.id, i.id, 0, REPEAT(SHA2(i.id, 256), 6) FROM district d, item i WHERE i.id <= 300;
INSERT INTO stock SELECT w.id, i.id, 50, REPEAT(SHA2(i.id, 256), 4) FROM warehouse w, item i;

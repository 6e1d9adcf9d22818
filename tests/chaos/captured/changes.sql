INSERT INTO customers (id, name) VALUES (1, 'Ann');
UPDATE customers SET id = 2 WHERE id = 1;
BEGIN; DELETE FROM customers WHERE id = 2; ROLLBACK;

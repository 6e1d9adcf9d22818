INSERT INTO customers (id, name, credit, since) VALUES (1, 'Ann', 10.00, '2024-05-01');
UPDATE customers SET tier = 'gold' WHERE id = 1;
BEGIN;
DELETE FROM customers WHERE id = 1;
ROLLBACK;

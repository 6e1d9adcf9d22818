INSERT INTO customers (id, name, credit, since) VALUES (1, 'Ann', 10.00, '2024-05-01');
UPDATE customers SET id = 2 WHERE id = 1;

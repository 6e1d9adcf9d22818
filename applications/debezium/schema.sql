CREATE TYPE tier AS ENUM ('basic', 'gold');
CREATE TABLE customers (
  id integer PRIMARY KEY,
  name text NOT NULL,
  tier tier NOT NULL DEFAULT 'basic',
  credit numeric(10, 2),
  since date
);
INSERT INTO customers VALUES (900, 'Zoe', 'gold', 12.50, '2020-02-29'), (901, 'Yan', 'basic', NULL, NULL);

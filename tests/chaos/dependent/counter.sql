CREATE TABLE balances (account varchar(60) PRIMARY KEY, cents bigint);
CREATE TABLE booked (id varchar(60) PRIMARY KEY);

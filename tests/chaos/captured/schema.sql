CREATE TABLE customers (id integer PRIMARY KEY, name text NOT NULL, since date);
INSERT INTO customers VALUES (900, 'Zoe', '2020-02-29');
CREATE TABLE changelog (seq bigserial PRIMARY KEY, tx bigint NOT NULL DEFAULT txid_current(), id integer, content text);
CREATE FUNCTION capture() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF TG_OP = 'DELETE' OR (TG_OP = 'UPDATE' AND OLD.id <> NEW.id) THEN
    INSERT INTO changelog (id) VALUES (OLD.id);
  END IF;
  IF TG_OP <> 'DELETE' THEN
    INSERT INTO changelog (id, content) VALUES (NEW.id, to_json(NEW));
  END IF;
  RETURN NULL;
END $$;
CREATE TRIGGER capture AFTER INSERT OR UPDATE OR DELETE ON customers FOR EACH ROW EXECUTE FUNCTION capture();

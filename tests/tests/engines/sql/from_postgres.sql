CREATE TYPE mood AS ENUM ('a', 'A', 'it''s');
CREATE TYPE odd AS ENUM ('x', 'x ', '😀');
CREATE TABLE users (id bigserial PRIMARY KEY CHECK (id > 0), name text NOT NULL UNIQUE DEFAULT 'new', note text DEFAULT 'it''s é\', mood mood, odd odd,
  token uuid DEFAULT gen_random_uuid(), made timestamptz DEFAULT now(), active boolean DEFAULT true CHECK (active), email text, gone date,
  n int DEFAULT 7 CONSTRAINT small CHECK (n < 10), half int GENERATED ALWAYS AS (n / 2) STORED,
  size int GENERATED ALWAYS AS (length(name || 'é')) STORED, UNIQUE (token, n));
CREATE UNIQUE INDEX one_email ON users (lower(email)) WHERE gone IS NULL;
CREATE INDEX ON users (note, email DESC);
INSERT INTO users (name, mood, odd, email, gone) VALUES ('e', 'a', 'x', 'a@b', NULL), ('E', 'A', 'x ', 'a@b', '2020-01-01'), ('é', 'it''s', '😀', NULL, NULL),
  ('e ', NULL, NULL, NULL, NULL);
SELECT setval('users_id_seq', 41);
CREATE TABLE posts (author int REFERENCES users ON DELETE CASCADE DEFERRABLE, name text REFERENCES users (name) ON UPDATE CASCADE CHECK (name <> ''),
  n int CONSTRAINT small CHECK (n < 10), token uuid, body text PRIMARY KEY, FOREIGN KEY (n, token) REFERENCES users (n, token));
INSERT INTO posts (author, name, body) VALUES (1, 'e ', repeat('x', 2000) || 'a'), (2, 'E', repeat('x', 2000) || 'b');
CREATE TABLE "values " (f float8 NOT NULL, r real, d numeric, big numeric, huge numeric, day date, t time, doc jsonb DEFAULT '{}', deep json, list int[],
  span interval, b bytea DEFAULT '\x00ff', c char(3) UNIQUE, "É" int, "é" int, "😀" int);
INSERT INTO "values " VALUES ('NaN', 3.4028235e38, 0.000000000000000000000000000001, 1e50, 1e70, 'infinity', '24:00', '[12345678901234567890.123456789]',
  '[1e999]', '{1,NULL}', '1 day', '\x5c27', 'a'), ('-0', 0.1, 1.50, 0.5, 1, '0001-01-01', '00:00:00.000001', 'null', '{"a":1,"a":2}', '{}', NULL, '', NULL);
CREATE TABLE a_table_whose_name_is_as_long_as_postgresql_allows_it_to_be_ok (a varchar(9000), b varchar(9000), c varchar(100000), doc json, id serial);
CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (5);
CREATE TABLE high PARTITION OF parts DEFAULT;
INSERT INTO parts VALUES (1), (9);
CREATE TABLE no_columns AS SELECT;
CREATE TABLE refused_checks (r real CHECK (r <= 0.1::real), up bigint REFERENCES users ON DELETE SET NULL,
  next bigint GENERATED ALWAYS AS (up + 1) STORED CHECK (next > 0));
INSERT INTO refused_checks VALUES (0.1, 1);

-- Tenants 1 and 2, for both engines. The ids of tenant 1 end with 1, 3 or 5, and those of tenant 2 with 2.
CREATE TABLE countries (code text PRIMARY KEY);
CREATE TABLE totals (notes integer);
CREATE TABLE tenants (id integer PRIMARY KEY, name text NOT NULL, country text REFERENCES countries);
CREATE TABLE users (
    id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants ON DELETE CASCADE, email text NOT NULL UNIQUE,
    boss_id integer REFERENCES users, shout text GENERATED ALWAYS AS (upper(email)) STORED);
CREATE TABLE notes (
    id integer PRIMARY KEY, tenant_id integer NOT NULL REFERENCES tenants ON DELETE CASCADE,
    user_id integer REFERENCES users ON DELETE CASCADE, body text, changed text);
CREATE TABLE tags (note_id integer NOT NULL REFERENCES notes ON DELETE CASCADE, label text);
CREATE TABLE tickets (id integer PRIMARY KEY, user_id integer REFERENCES users ON DELETE SET NULL, title text);
INSERT INTO countries VALUES ('FR'), ('DE');
INSERT INTO totals VALUES (3);
INSERT INTO tenants VALUES (1, 'One', 'FR'), (2, 'Two', 'DE');
INSERT INTO users (id, tenant_id, email) VALUES (1, 1, 'ann@one.test'), (2, 2, 'bob@two.test'), (3, 1, 'cy@one.test');
UPDATE users SET boss_id = 4 - id WHERE tenant_id = 1;
INSERT INTO notes VALUES (1, 1, 1, 'it''s \N, é	and
two lines', 'old'), (2, 2, 2, 'of two', 'old'), (3, 1, 3, '', 'old');
INSERT INTO tags VALUES (1, 'twice'), (1, 'twice'), (1, NULL), (2, 'twice'), (3, 'once');
INSERT INTO tickets VALUES (1, 3, 'help'), (2, 2, 'other');

-- The database of the service that make-service archives. Only map.toml says who owns a row of `notes`, `comments` or `events`.
CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT);
CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT, motto TEXT);
CREATE TABLE invoices (id INTEGER PRIMARY KEY, user_id INT NOT NULL REFERENCES users, issued DATE);
CREATE TABLE notes (id INTEGER PRIMARY KEY, writer INT, checker INT, text TEXT);
CREATE TABLE comments (id INTEGER PRIMARY KEY, sort TEXT, thing INT, text TEXT);
CREATE TABLE events (id INTEGER PRIMARY KEY, payload JSON);
CREATE TABLE colours (name TEXT);
CREATE TABLE steps (number INT);
CREATE TABLE margins (tenant_id INT REFERENCES tenants, percent INT);

INSERT INTO tenants VALUES (1, 'Acme'), (2, 'Birch'), (3, 'Cedar'), (4, 'Dune'), (5, 'Elm');
INSERT INTO users VALUES (1, 1, 'ann@acme.test', 'onward'), (2, 1, 'bob@acme.test', 'upward'), (3, 1, 'eve@acme.test', 'inward'),
    (4, 2, 'joe@birch.test', NULL), (5, 3, 'kim@cedar.test', NULL);
INSERT INTO invoices VALUES (1, 3, '2026-01-31');
INSERT INTO notes VALUES (1, 1, NULL, 'anvil'), (2, 2, NULL, 'bellows'), (3, 3, 1, 'easel'), (4, 4, NULL, 'jug'), (5, 5, NULL, 'kiln'),
    (6, NULL, 1, 'of no tenant');
INSERT INTO comments VALUES (1, 'Note', 1, 'on the anvil'), (2, 'Note', 2, 'on the bellows'), (3, 'Note', 4, 'on the jug'),
    (4, 'Tenant', 2, 'on birch'), (5, 'Tenant', 1, 'on acme');
INSERT INTO events VALUES (1, '{"for":[1]}'), (2, '{"for":[2]}');
INSERT INTO colours VALUES ('red');
INSERT INTO steps VALUES (7);
INSERT INTO margins VALUES (1, 30);

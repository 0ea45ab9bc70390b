-- Runs in PostgreSQL and SQLite. Values with "canary" are Alice's, and must go. Those with "kept" stay by law.
CREATE TABLE companies (id integer PRIMARY KEY, name text NOT NULL, email text);
CREATE TABLE addresses (id integer PRIMARY KEY, street text NOT NULL);
CREATE TABLE users (
    id integer PRIMARY KEY,
    email varchar(60) NOT NULL UNIQUE,
    name text NOT NULL,
    password_hash text,
    locale text,
    role text NOT NULL DEFAULT 'member' CHECK (role IN ('member', 'admin')),
    birth_date timestamp NOT NULL DEFAULT '1990-05-06 00:00:00',
    salary numeric(8, 2) NOT NULL DEFAULT 12.5,
    risk_score integer,
    company_id integer REFERENCES companies,
    address_id integer REFERENCES addresses,
    invited_by integer REFERENCES users ON DELETE CASCADE
);
CREATE TABLE products (id integer PRIMARY KEY, name text NOT NULL, created_by integer REFERENCES users ON DELETE CASCADE);
CREATE TABLE orders (id integer PRIMARY KEY, user_id integer REFERENCES users, contact_email text, note text);
CREATE TABLE order_items (
    order_id integer NOT NULL REFERENCES orders ON DELETE RESTRICT,
    product_id integer NOT NULL REFERENCES products,
    engraving text,
    PRIMARY KEY (order_id, product_id)
);
CREATE TABLE invoices (id integer PRIMARY KEY, user_id integer NOT NULL REFERENCES users, issued date NOT NULL, payer text);
CREATE TABLE posts (id integer PRIMARY KEY, author_id integer NOT NULL REFERENCES users, body text NOT NULL);
CREATE TABLE comments (
    id integer PRIMARY KEY,
    post_id integer NOT NULL REFERENCES posts ON DELETE CASCADE,
    author_id integer NOT NULL REFERENCES users,
    body text NOT NULL
);
CREATE TABLE messages (id integer PRIMARY KEY, sender_id integer NOT NULL REFERENCES users, recipient_id integer REFERENCES users, body text);
CREATE TABLE newsletter (email text PRIMARY KEY, topic text);
CREATE TABLE visits (user_id integer, page text);
CREATE TABLE settings (name text PRIMARY KEY, value text);

INSERT INTO companies VALUES (1, 'other company', 'office@other.example');
INSERT INTO addresses VALUES (1, 'canary street'), (2, 'other street');
INSERT INTO users (id, email, name, password_hash, locale, risk_score, company_id, address_id, invited_by) VALUES
    (7, 'Canary@example.org', 'canary <b>name</b>', 'canary secret', 'fr-FR', 4711, 1, 1, NULL),
    (8, 'other@example.org', 'other name', 'other secret', 'en', 1, 1, 2, 7),
    (9, 'carol@example.org', 'other carol', NULL, NULL, 2, NULL, 2, 8);
INSERT INTO products VALUES (1, 'other product', 7);
INSERT INTO orders VALUES
    (1, 7, NULL, 'canary order, "quoted"'),
    (2, 8, 'canary@example.org', 'other gift'),
    (3, NULL, 'canary@example.org', 'canary guest'),
    (4, 9, NULL, 'other carol order');
INSERT INTO order_items VALUES (1, 1, 'canary item'), (2, 1, 'other item'), (3, 1, 'canary guest item'), (4, 1, 'other carol item');
INSERT INTO invoices VALUES (1, 7, '2999-01-01', 'kept payer'), (2, 7, '2001-01-01', 'canary expired'), (3, 8, '2001-01-01', 'other payer');
INSERT INTO posts VALUES (1, 7, 'canary discussed'), (2, 7, 'canary ignored'), (3, 8, 'other post');
INSERT INTO comments VALUES (1, 1, 8, 'other comment'), (2, 3, 7, 'canary comment');
INSERT INTO messages VALUES (1, 7, 8, 'canary message'), (2, 8, 7, 'received message'), (3, 8, 9, 'other message');
INSERT INTO newsletter VALUES ('canary@example.org', 'canary topic'), ('other@example.org', 'other topic');
INSERT INTO visits VALUES (7, 'canary page'), (7, 'canary page'), (8, 'other page');
INSERT INTO settings VALUES ('other setting', '1');

-- The database that each plan of make-plans has a copy of. Zoe is a member of both tenants, and Pat of none.
CREATE TABLE orgs (id INTEGER PRIMARY KEY, name TEXT, fraud_score INT);
CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, phone TEXT, password_hash TEXT);
CREATE TABLE members (org_id INT NOT NULL REFERENCES orgs, user_id INT NOT NULL REFERENCES users, PRIMARY KEY (org_id, user_id));
CREATE TABLE currencies (code TEXT PRIMARY KEY);
CREATE TABLE invoices (id INTEGER PRIMARY KEY, org_id INT NOT NULL REFERENCES orgs, currency TEXT REFERENCES currencies, item TEXT, file TEXT);
CREATE TABLE hours (id INTEGER PRIMARY KEY, invoice_id INT NOT NULL REFERENCES invoices, user_id INT REFERENCES users, count INT);
CREATE TABLE api_tokens (id INTEGER PRIMARY KEY, org_id INT NOT NULL REFERENCES orgs, token TEXT NOT NULL);
CREATE TABLE fraud_notes (id INTEGER PRIMARY KEY, org_id INT NOT NULL REFERENCES orgs, text TEXT);
CREATE TABLE margins (org_id INT NOT NULL REFERENCES orgs, percent INT);
CREATE TABLE countries (name TEXT);

INSERT INTO orgs VALUES (1, 'Acme', 7), (2, 'Birch', 9);
INSERT INTO users VALUES (1, 'ann@acme.test', '555-0101', 'hash-of-ann'), (2, 'bob@acme.test', '555-0102', 'hash-of-bob'),
    (3, 'joe@birch.test', '555-0103', 'hash-of-joe'), (4, 'zoe@mail.test', '555-0104', 'hash-of-zoe'), (5, 'pat@mail.test', '555-0105', 'hash-of-pat');
INSERT INTO members VALUES (1, 1), (1, 2), (1, 4), (2, 3), (2, 4);
INSERT INTO currencies VALUES ('EUR'), ('CHF');
INSERT INTO invoices VALUES (1, 1, 'EUR', 'anvil', 'invoices/anvil.pdf'), (2, 2, 'CHF', 'barrel', 'invoices/barrel.pdf');
INSERT INTO hours VALUES (1, 1, 1, 3), (2, 1, 2, 5), (3, 2, 4, 8);
INSERT INTO api_tokens VALUES (1, 1, 'token-of-acme'), (2, 2, 'token-of-birch');
INSERT INTO fraud_notes VALUES (1, 1, 'pays late');
INSERT INTO margins VALUES (1, 30), (2, 40);
INSERT INTO countries VALUES ('Peru');

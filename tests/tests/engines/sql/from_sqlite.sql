CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE UNIQUE, code TEXT CHECK (code LIKE 'a%'), price DECIMAL, doc JSON CHECK (json_valid(doc)),
  made TEXT DEFAULT (strftime('%Y-%m-%dT%H:%M:%fZ', 'now')), token TEXT DEFAULT (lower(hex(randomblob(4)))), loud AS (upper(name)));
INSERT INTO users (id, name, code, price, doc) VALUES (0, 'éa', 'A' || char(0), 1e-20, '{}'), (7, 'Éa', 'a', 12.5, '[]');
CREATE TABLE posts (author INTEGER REFERENCES users, body TEXT, size REAL,
  a_column_whose_name_is_longer_than_the_sixty_four_characters_of_mysql BLOB UNIQUE);
INSERT INTO posts VALUES (99, CAST(X'E9' AS TEXT), 1e999, X'00');

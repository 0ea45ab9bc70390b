-- The database of MySQL that make-service exports.
ALTER DATABASE CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_ai_ci;
CREATE TABLE shops (id int AUTO_INCREMENT PRIMARY KEY, name varchar(20) CHARACTER SET latin1 NOT NULL UNIQUE) AUTO_INCREMENT = 50;
CREATE TABLE items (
    id bigint unsigned PRIMARY KEY,
    shop_id int NOT NULL,
    label text,
    price decimal(8, 2),
    size enum('small', 'it''s big'),
    flags bit(4),
    picture blob,
    facts json,
    sold datetime(3),
    twice decimal(9, 2) AS (price * 2) STORED,
    FOREIGN KEY (shop_id) REFERENCES shops (id) ON DELETE CASCADE
);
INSERT INTO shops VALUES (1, 'Genève'), (2, 'Köln');
INSERT INTO items VALUES (1, 1, 'tea\t🍵', 12.50, 'it''s big', b'0101', x'00ff', '{"a": [1]}', '2020-01-02 03:04:05.678', DEFAULT),
    (18446744073709551615, 2, '', NULL, NULL, NULL, NULL, NULL, NULL, DEFAULT);
CREATE VIEW prices AS SELECT id, price FROM items;
CREATE TRIGGER trimmed BEFORE INSERT ON shops FOR EACH ROW SET NEW.name = trim(NEW.name);

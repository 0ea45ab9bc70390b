-- Each table with the name of a tool and a number has the case of that public bug report.
SET sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', foreign_key_checks=0, time_zone='+02:00';
ALTER DATABASE COLLATE utf8mb4_unicode_ci;
CREATE TABLE pgloader_24 (e enum('0','1'));
INSERT INTO pgloader_24 VALUES ('1'), ('');
CREATE TABLE pgloader_456 (id int PRIMARY KEY, made date NOT NULL DEFAULT '0000-00-00', UNIQUE (id, made));
INSERT INTO pgloader_456 VALUES (1, '0000-00-00'), (2, '2023-02-31'), (3, '2024-02-29');
CREATE TABLE pgloader_569 (body mediumtext, FULLTEXT KEY words (body), KEY start (body(10)));
INSERT INTO pgloader_569 VALUES (concat(hex(random_bytes(1024)), hex(random_bytes(1024)), hex(random_bytes(1024))));
CREATE TABLE pgloader_943 (id int, flags bit(16) NOT NULL DEFAULT b'110');
INSERT INTO pgloader_943 VALUES (1, 65535);
CREATE TABLE pgloader_1102 (n int(8) unsigned NOT NULL);
INSERT INTO pgloader_1102 VALUES (4294967295);
CREATE TABLE pgloader_1280 (id int, flag bit(1) DEFAULT b'1');
INSERT INTO pgloader_1280 VALUES (1, 0);
CREATE TABLE sling_433 (id bigint unsigned AUTO_INCREMENT PRIMARY KEY, huge bigint unsigned) AUTO_INCREMENT=50;
INSERT INTO sling_433 VALUES (0, 18446744073709551615);
CREATE TABLE sling_549 (d decimal(65,30));
INSERT INTO sling_549 VALUES (12345678901234567890123456789012345.123456789012345678901234567891);

CREATE TABLE users (name varchar(20) PRIMARY KEY, level tinyint(1), active tinyint(1) DEFAULT 1, note text DEFAULT ('it''s'), span time, noon time(3),
  seen timestamp(3) NULL DEFAULT CURRENT_TIMESTAMP(3) ON UPDATE CURRENT_TIMESTAMP(3), mood enum('a,b','it''s') DEFAULT 'a,b', doc json, f float,
  bytes varbinary(4) DEFAULT 0xFF00, smile varchar(4) DEFAULT '😀', n int DEFAULT -1, CHECK (n BETWEEN -1 AND 9 AND NOT n <=> 3),
  title varchar(40) AS (concat(name, '#', n)), half int AS (n / 2), is_ann int AS (if(trim(name) = 'ANN', 1, 0)));
INSERT INTO users (name, level, note, span, noon, seen, doc, f, n) VALUES
  ('ann', 2, 'a\0b', '-838:59:59', '12:00:00.5', '2024-01-01 02:00:00', '{"a": "\\n"}', 3.4028234663852886e38, 5);
CREATE TABLE posts (id int PRIMARY KEY, author varchar(20), up int, counted bigint unsigned, FOREIGN KEY (author) REFERENCES users (name),
  FOREIGN KEY (up) REFERENCES posts (id), FOREIGN KEY (counted) REFERENCES sling_433 (id) ON DELETE CASCADE);
INSERT INTO posts VALUES (1, 'ÄNN', 99, 0);
CREATE VIEW names AS SELECT name FROM users;

-- Values that a plain file could confuse, in addition to those of `mysql/values.sql`.
SET NAMES utf8mb4, sql_mode='';
CREATE TABLE confusable (id int PRIMARY KEY, t varchar(9) CHARSET cp932, e enum('','0','1'), doc json, needed json NOT NULL, at datetime(3),
  instant timestamp(6) NULL, noon time(2), price decimal(8,2), wide decimal(50,4), sling_96 bit(1), sling_386 datetime);
INSERT INTO confusable VALUES (1, X'8790', 'wrong', 'null', 'null', '2024-02-29 03:04:05.6', '2024-01-01', '12:00', 1.5, 1.5, 1, 0),
  (2, '\\x8790', '0', NULL, '"\\\\x00"', '2024-02-29', NULL, '00:00:00.5', 100, 100, 0, '2024-01-01'),
  (3, '', '', '{"$json": 12345678901234567890}', '[1.5, true]', NULL, NULL, NULL, NULL, NULL, NULL, NULL);

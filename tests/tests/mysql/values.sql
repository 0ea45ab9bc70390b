-- Values and tables that are easy to get wrong. Both servers load this.
SET sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone='+05:30';
ALTER DATABASE COLLATE utf8mb4_unicode_ci;
CREATE TABLE numbers (id int AUTO_INCREMENT PRIMARY KEY, u bigint unsigned, d decimal(65,30), f float DEFAULT 1234567, g double, fixed float(7,2),
  b bit(64) DEFAULT b'101', z int(5) zerofill, dz decimal(6,2) zerofill, y year, flag tinyint(1)) AUTO_INCREMENT=77;
INSERT INTO numbers VALUES
  (0, 18446744073709551615, -99999999999999999999999999999999999.999999999999999999999999999999, 1.2345678, 0.30000000000000004, 12345.67, ~0, 42, 1.5, 0, 2),
  (-1, 9223372036854775808, 0.000000000000000000000000000001, 3.4028234663852886e38, 1.7976931348623157e308, 0.1, 0, 0, 0, 2155, 1),
  (1, 0, 0, 1.4e-45, 5e-324, NULL, 48, NULL, NULL, 2000, NULL),
  (2, NULL, NULL, -0e0, -0e0, 0, NULL, 1, 1, NULL, 0);
CREATE TABLE times (d date DEFAULT '0000-00-00', dt datetime(6) DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6),
  ts timestamp(3) NULL DEFAULT '2020-01-01 00:00:00', t time(6));
INSERT INTO times VALUES ('2023-02-31', '9999-12-31 23:59:59.999999', '2038-01-19 03:14:07.001', '838:59:59'),
  ('0000-00-00', '0000-00-00 00:00:00', '0000-00-00 00:00:00', '-00:00:00.000001'), ('2020-00-00', NULL, NULL, '-100:00:01');
CREATE TABLE `te``xts; é` (`values` int PRIMARY KEY, t text, l varchar(9) CHARSET latin1 DEFAULT 'é', j varchar(9) CHARSET cp932, w varchar(9) CHARSET utf16,
  e varchar(9) DEFAULT 'a😀' COMMENT 'it''s /*! ; */', b varbinary(9) DEFAULT 0xFF00275C, c char(4), body json);
INSERT INTO `te``xts; é` VALUES (1, 'a''b\\c\n\r\0\Z\t"😀);', X'E98190FF', X'8790', '😀', '', X'00FF0A5C27', ' a', '{"a": "é😀 \\"\\n"}'),
  (2, NULL, 'NULL', '表', '', NULL, '', '', 'null');
CREATE TABLE labels (id int PRIMARY KEY, e enum('a,b','it''s','b\\c','2','1'), blank enum('x',''), l enum('créé','fermé') CHARSET latin1, s set('été','x y','😀'), m enum('no','😁!','😀!'));
INSERT INTO labels VALUES (1, 'a,b', '', 'créé', 'été,😀', 3), (2, 'wrong', 'wrong', NULL, '', 'no'), (3, '1', 'x', 'fermé', NULL, 2), (4, 'b\\c', NULL, NULL, 'x y', NULL);
CREATE TABLE shapes (id int PRIMARY KEY, g geometry NOT NULL, SPATIAL KEY (g), about text, FULLTEXT KEY (about));
INSERT INTO shapes VALUES (1, ST_GeomFromText('POLYGON((0 0,1 0.1,1 1,0 0))'), 'triangle'), (2, ST_GeomFromText('POINT(48.85 2.35)', 4326), NULL);
CREATE TABLE teams (id int PRIMARY KEY, captain int, CONSTRAINT positive CHECK (id > 0), CHECK (id REGEXP '^[0-9]$'));
CREATE TABLE players (id int PRIMARY KEY, twice int AS (id * 2) VIRTUAL, team int, badge varchar(30) AS (team + 1) STORED, secret int INVISIBLE,
  n bigint NOT NULL AUTO_INCREMENT, KEY (n), KEY (twice), FOREIGN KEY (team) REFERENCES teams (id));
ALTER TABLE teams ADD CONSTRAINT led_by FOREIGN KEY (captain) REFERENCES players (id) ON DELETE SET NULL;
INSERT INTO teams VALUES (1, NULL);
INSERT INTO players (id, team, secret) VALUES (1, 1, 7), (2, NULL, NULL);
UPDATE teams SET captain = 1;
CREATE TABLE prices (id int PRIMARY KEY, net decimal(6,2), gross decimal(6,2) AS (net * 1.19) STORED);
INSERT INTO prices (id, net) VALUES (1, 9.99);
CREATE TABLE unused (f float NOT NULL DEFAULT 7654321, mood enum('ok','😡') NOT NULL DEFAULT '😡', ask varchar(9) NOT NULL DEFAULT 'why?');
CREATE TABLE parts (id int, d date) PARTITION BY RANGE COLUMNS (d) (PARTITION old VALUES LESS THAN ('2020-01-01'), PARTITION new VALUES LESS THAN (MAXVALUE));
INSERT INTO parts VALUES (2, '2021-01-01'), (1, '2019-01-01'), (1, '2019-01-01');
CREATE TABLE heap (a int) ENGINE=MyISAM;
INSERT INTO heap VALUES (2), (1);
CREATE TABLE heaps (a int) ENGINE=MERGE UNION=(heap);

SET sql_mode='ANSI_QUOTES,NO_BACKSLASH_ESCAPES';
CREATE FUNCTION shout(t text) RETURNS text DETERMINISTIC RETURN concat(t, '😀');
SET sql_mode='STRICT_ALL_TABLES';
CREATE VIEW z_base AS SELECT p.id, shout(badge) AS teams FROM players p JOIN teams ON teams.id = p.team;
CREATE SQL SECURITY INVOKER VIEW a_top AS SELECT teams FROM z_base WHERE id > 0 ORDER BY teams;
CREATE VIEW one_byte AS SELECT _binary 0xFF AS b;
DELIMITER //
CREATE PROCEDURE greet() BEGIN
  -- it's a comment;
  SELECT 'a;
;;
c';
END//
DELIMITER ;
CREATE TRIGGER a_second BEFORE INSERT ON parts FOR EACH ROW SET NEW.id = NEW.id * 2;
CREATE TRIGGER b_first BEFORE INSERT ON parts FOR EACH ROW PRECEDES a_second SET NEW.id = NEW.id + 1;
SET NAMES latin1;
CREATE EVENT tidy ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01 03:00:00' DO DELETE FROM heap WHERE 'é' = '';

//! Constants of older servers under the default collation of MySQL 8.

use souverain_tests::mysql::{Flavor, MysqlServer};

use super::{exported, import};

const EXPRESSIONS: [&str; 22] = [
    "concat(i, ' ') = '1'",
    "if(i = 1, 'ß', 'x') = 's'",
    "if(code = 'A', 'x', 'ß') IN ('s', 't')",
    "if(i = 1, 'ß', 'x') LIKE 's%'",
    "concat(i, ' ') BETWEEN '0' AND '1' AND code <> 'A'",
    "CASE concat(i, ' ') WHEN '1' THEN 'A' ELSE 'a' END = code",
    "CASE WHEN code = 'a' THEN 'ß' END = 'ss'",
    "strcmp(concat(i, ' '), '1')",
    "nullif(concat(i, ' '), '1')",
    "least(concat(i, '_'), '1a')",
    "upper(if(i, 'a', 'b')) = code",
    "hex(code) = '61 '",
    "date_format(day, '%Y') IN ('2019', '2020 ')",
    "md5(i) NOT BETWEEN 'A' AND 'D'",
    "concat(i, code) = '1A'",
    "cast(i AS char) = '1 '",
    "cast(concat(i, 'a') AS binary) = '1A'",
    "concat(i, _utf8mb4'ß') = _utf8mb4'1s'",
    "json_unquote(json_extract(doc, '$.a')) = 'A'",
    "replace('axb', 'x', name)",
    "day > '2020-01-01' AND date(day) = DATE'2020-01-02'",
    "concat(i, '%') LIKE '1!%' ESCAPE '!'",
];

#[test]
fn constants_of_mariadb_compare_the_same() {
    compare(Flavor::Mariadb.shared());
}

#[test]
#[ignore = "long: installs MySQL 5.7"]
fn constants_of_mysql_57_compare_the_same() {
    compare(&MysqlServer::start(Flavor::Mysql57, &["--skip-ssl"]));
}

fn compare(server: &MysqlServer) {
    let numbered = || EXPRESSIONS.iter().enumerate();
    let columns =
        String::from_iter(numbered().map(|(at, sql)| format!(", c{at} varchar(9) AS ({sql})")));
    let results = String::from_iter(numbered().map(|(at, sql)| format!(", {sql} AS r{at}")));
    let schema = format!(
        "SET NAMES utf8mb4;
        CREATE TABLE t (i int, day date, name text, code text COLLATE utf8mb4_bin, doc json {columns}, CHECK (concat(i, ' ') = '1')) CHARSET utf8mb4;
        INSERT INTO t (i, day, name, code, doc) VALUES (1, '2020-01-02', '😀', 'a', json_object('a', 'a'));
        CREATE TABLE u (i int, same int AS (if(i, 'ß', 'x') = 'ss')) COLLATE utf8mb4_unicode_ci; INSERT INTO u (i) VALUES (1);
        CREATE VIEW v AS SELECT i {results} FROM t; CREATE VIEW plain AS SELECT name FROM t;
        CREATE FUNCTION state() RETURNS varchar(9) CHARSET utf8mb4 NO SQL RETURN 'paid';
        CREATE FUNCTION same() RETURNS int NO SQL RETURN _utf8mb4'ß' = 's'"
    );
    let (source, target) = (server.database(), Flavor::Mysql.shared().database());
    import(&exported(&source, &schema), &target.url(), &[]).exited(
        0,
        "the results of function state, view v keep their old collation",
    );
    let query = "SELECT * FROM t; SELECT * FROM u; SELECT * FROM v; SET NAMES utf8mb4 COLLATE utf8mb4_general_ci; SELECT same(), state() = 'paid '";
    assert_eq!(target.query(query), source.query(query));
}

//! An export has the same bytes in the binary protocol as in the text protocol.

use souverain_tests::mysql::{Flavor, MysqlServer};

use super::{VALUES, exported};

/// Limits of each type that the binary protocol does not send as text, and a quote at each position of a text.
const LIMITS: &str = "
    SET NAMES utf8mb4, sql_mode='', time_zone='+00:00';
    CREATE TABLE limits (`a?` tinyint, b tinyint unsigned, c smallint, d smallint unsigned, e mediumint, f mediumint unsigned,
        g int, h int unsigned, i bigint, j bigint unsigned, k bit(1), l bit(32), m int zerofill, n double(40,3), o float unsigned);
    INSERT INTO limits SELECT x, x, x, x, x, x, x, x, x, x, x, x, x, x, x
        FROM (SELECT -1e30 AS x UNION SELECT -1 UNION SELECT 0 UNION SELECT NULL UNION SELECT 10.007 UNION SELECT 1e30) s;
    CREATE TABLE moments (a date, b datetime, c datetime(1), d datetime(6), e timestamp NULL, f timestamp(4) NULL);
    INSERT INTO moments SELECT x, x, x, x, x, x FROM (SELECT '0000-00-00' AS x UNION SELECT '0001-01-01' UNION SELECT '2024-02-29'
        UNION SELECT '0000-00-00 00:00:01' UNION SELECT '2024-02-29 00:00:00.5' UNION SELECT '1999-12-31 23:59:58.012345') s;
    CREATE TABLE durations (a time, b time(2), c time(6));
    INSERT INTO durations SELECT x, x, x FROM (SELECT '0:00' AS x UNION SELECT '-838:59:59' UNION SELECT '24:00' UNION SELECT '-0:00:00.25'
        UNION SELECT '99:59:59.000001' UNION SELECT '100:00' UNION SELECT '256:00' UNION SELECT '-1:02:03.456789') s;
    CREATE TABLE reals (a double);
    INSERT INTO reals WITH RECURSIVE n (i) AS (SELECT -320 UNION ALL SELECT i + 1 FROM n WHERE i < 307) SELECT sin(i) * pow(10, i) FROM n;
    CREATE TABLE quotes (a text /*M! , b uuid DEFAULT uuid(), c inet6 DEFAULT '::1' */);
    INSERT INTO quotes (a) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 40) SELECT insert(space(40), i, 1, '''') FROM n;";

#[test]
fn a_server_without_prepared_statements_gives_the_same_rows() {
    for flavor in Flavor::ALL {
        let server = MysqlServer::start(flavor, &[]);
        let source = server.database();
        let sandbox = exported(&source, &[VALUES, LIMITS].concat());
        let count = |command: &str| {
            let status = server.query(&format!("SHOW GLOBAL STATUS LIKE 'Com_stmt_{command}'"));
            let (_, count) = status.split_once('\t').expect("has a value");
            count.parse::<u32>().expect("a number")
        };
        let executed = count("execute");
        assert!(executed > 0);
        assert_eq!([count("prepare"), count("close")], [executed; 2]);
        let tables = [
            "quotes",
            "limits",
            "moments",
            "durations",
            "reals",
            "numbers",
            "times",
            "te`xts; é",
            "labels",
            "shapes",
        ];
        let rows = || tables.map(|table| sandbox.ok(&["dump", "latest", table]));
        let binary = rows();
        assert_eq!(binary[0].matches("''").count(), 40);
        server.query("SET GLOBAL max_prepared_stmt_count = 0");
        sandbox.ok(&["export", &source.url()]);
        assert_eq!(count("execute"), executed);
        for (text, binary) in rows().into_iter().zip(binary) {
            assert_eq!(text, binary);
        }
    }
}

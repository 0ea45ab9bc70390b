use protocol::manifest::Column;
use tables::rows::{Input, RowSyntax, Value};

use crate::{mysql::syntax::SYNTAX as MYSQL, postgres::syntax::SYNTAX as POSTGRES};

const ROW: [(&str, &str, &str); 6] = [
    ("half", "double precision", "2.5"),
    ("spaced", "text", "a "),
    ("n", "bigint", "7"),
    ("mail", "text", "Ada@a.test"),
    ("born", "date", "2000-02-29"),
    ("ip", "inet", "192.0.2.10"),
];

fn evaluate(syntax: RowSyntax, condition: &str) -> Result<Option<bool>, String> {
    let tokens = syntax.significant(condition);
    let row = Vec::from_iter(
        ROW.iter()
            .filter(|(name, ..)| tokens.iter().any(|token| token.names(name)))
            .map(|(name, sql, text)| {
                let column = Column {
                    native_type: (*sql).to_owned(),
                    collation: Some("utf8mb4_general_ci".to_owned()),
                    ..Column::default()
                };
                (name, syntax.column_type(&column), Value::text(*text))
            }),
    );
    let inputs = Vec::from_iter(row.iter().map(|(name, domain, _)| Input { name, domain }));
    let evaluator = syntax.evaluator();
    let query = evaluator.compile("t", condition, &inputs)?;
    evaluator.evaluate(
        &query,
        &mut row.iter().map(|(_, domain, value)| (Some(value), domain)),
    )
}

#[track_caller]
fn assert_hold(syntax: RowSyntax, conditions: &[&str]) {
    for condition in conditions {
        assert_eq!(evaluate(syntax, condition), Ok(Some(true)), "{condition}");
        assert_eq!(
            evaluate(syntax, &format!("NOT ({condition})")),
            Ok(Some(false)),
            "{condition}"
        );
    }
}

#[test]
fn standard_conditions_hold_in_both_servers() {
    for syntax in [POSTGRES, MYSQL] {
        assert_hold(
            syntax,
            &[
                "t.n - -1 - 2 * 3 = 2 /* why */",
                "n = 1 AND n = 2 OR n NOT BETWEEN 1 AND 2 + 2",
                "(n, 1) IN ((7, 1), (8, 2))",
                "n | 8 = 0xF AND n >> 1 = 3",
                "CASE n % 2 WHEN 1 THEN TRUE END IS TRUE",
                "n / 2. = 3.5",
                "born < now()",
                "trim(BOTH FROM mail) <> 'it''s'",
            ],
        );
    }
}

#[test]
fn postgres_keeps_its_own_meanings() {
    assert_hold(
        POSTGRES,
        &[
            "n / 2 = 3",
            "CAST(-half AS int) = -2",
            "CAST(half AS int) = 2 AND CAST(mail AS char) = 'A '",
            "CAST(born AS date) = born AND CAST(mail AS char(2)) = 'Ad'",
            "CAST(n / 4.0 AS integer) = 2 AND CAST(n / 3.0 AS decimal(5,1)) = 2.3",
            "n::text > '10'",
            "n / 2::numeric = 3.5",
            "n = ANY ((ARRAY[6, 7])::bigint[])",
            "mail !~~ 'ada%'::text AND mail ~* '^ada'",
            "mail OPERATOR(public.~~) 'ada%'",
            "POSITION(('@'::text) IN (mail)) = 4",
            "\"position\"(mail, '@') = 4",
            "born + '1 year'::interval = '2001-02-28'",
        ],
    );
}

#[test]
fn mysql_keeps_its_own_meanings() {
    assert_hold(
        MYSQL,
        &[
            "n / 2 = 3.5",
            "length(spaced) = 2 AND spaced = 'A  ' AND lower(spaced) = 'a'",
            "left(mail, 3) = 'ADA'",
            "n MOD 4 <=> 3 || n = 0",
            "!(n = 1) && n",
            "`mail` like _utf8mb4'ada%'",
            "regexp_like(`mail`,_utf8mb4'^ADA') and locate('A.', `mail`) = 5",
            "born - interval 1 month = '2000-01-29 00:00:00'",
        ],
    );
}

#[test]
fn refusal_names_its_cause() {
    for (syntax, condition, reason) in [
        (POSTGRES, "ip < '192.0.2.9'", "a type of PostgreSQL"),
        (POSTGRES, "ip << '192.0.2.0/24'", "a type of PostgreSQL"),
        (MYSQL, "born + 1 > born", "a type of MySQL"),
        (POSTGRES, "mail::character(2) = 'Ad'", "to character(2)"),
        (POSTGRES, "n = 1) OR (n = 7", "near \")\""),
        (POSTGRES, "\"m\" = 'm'", "no such column: m"),
        (MYSQL, "n ^ 1", "the operator ^"),
        (MYSQL, "n =", "incomplete"),
    ] {
        let error = evaluate(syntax, condition).unwrap_err();
        assert!(error.contains(reason), "{condition}: {error}");
    }
}

#[test]
fn long_list_passes_and_deep_tree_is_refused() {
    assert_hold(POSTGRES, &[&("n = 1 OR ".repeat(900) + "n = 7")]);
    for deep in [
        "(".repeat(10_000),
        "(".repeat(40) + "n" + &("+1".repeat(50) + ")").repeat(40),
    ] {
        assert!(evaluate(POSTGRES, &deep).unwrap_err().contains("levels"));
    }
}

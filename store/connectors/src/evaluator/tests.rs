use protocol::manifest::Column;
use tables::rows::{Input, Query, Role, RowSyntax, Value};

use crate::{mysql::syntax::SYNTAX as MYSQL, postgres::syntax::SYNTAX as POSTGRES};

const ROW: [(&str, &str, &str); 8] = [
    ("zip", "text", "01234"),
    ("on_duty", "boolean", "true"),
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
    let collation = syntax
        .features()
        .has_inline_definitions
        .then_some("utf8mb4_general_ci");
    let inputs = &Vec::from_iter(row.iter().map(|(name, domain, _)| Input {
        name,
        domain,
        collation,
    }));
    let query = Query {
        table: "t",
        condition,
        inputs,
        collation: None,
        role: Role::Selection,
        result: None,
    };
    Ok(syntax
        .compile(&query)?
        .test(&Vec::from_iter(row.iter().map(|(.., value)| Some(value))))?)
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
            "mail::character(2) = 'Ad'",
            "mail < 'M' AND mail < 'a' COLLATE \"C\"",
            "strftime('%Y', born) = '2000' AND instr(mail, '@') = 4",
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
        (POSTGRES, "born::timestamp(2) = born", "to timestamp(2)"),
        (POSTGRES, "mail < 'a'", "COLLATE"),
        (POSTGRES, "mail ->> '$.a' = 'b'", "not a path"),
        (POSTGRES, r"mail ~ '\bAda'", "regular expression"),
        (POSTGRES, "n / 0 = 1", "divides by zero"),
        (POSTGRES, "n = 1e999999999", "out of range"),
        (MYSQL, "n = 'yes'", "as the number 0"),
        (MYSQL, "n / 3 = 2.3333", "how many digits"),
        (MYSQL, "born < date('now')", "the form 2024-02-29"),
        (MYSQL, "n = 1 /*! OR n = 7 */", "comment"),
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

#[test]
fn condition_that_doubles_its_work_at_each_level_is_refused() {
    let nested = "nullif(".repeat(60) + "n" + &", 1)".repeat(60);
    assert!(evaluate(MYSQL, &nested).unwrap_err().contains("steps"));
}

#[test]
fn value_of_a_plain_file_is_a_text_beside_a_text_and_a_number_beside_a_number() {
    assert_hold(
        crate::json::syntax::SYNTAX,
        &[
            "zip = '01234' AND zip <> '1234'",
            "zip LIKE '0%' AND length(zip) = 5 AND substr(zip, 1, 2) = '01'",
            "zip = 1234 AND zip > 999 AND t.zip > n",
            "n IN (1, '7') AND n BETWEEN 1 AND 10",
            "on_duty AND on_duty = true AND on_duty = 'true'",
            "mail <> 0",
            "zip BETWEEN '00000' AND '09999' AND n NOT BETWEEN '00000' AND '09999'",
            "n < '10' AND n BETWEEN '5' AND '15' AND born < '2001'",
            "iif(n > 0, zip, mail) = '01234' AND '01234' = CASE WHEN n > 0 THEN zip END",
        ],
    );
}

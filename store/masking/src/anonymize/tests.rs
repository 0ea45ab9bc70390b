//! The schema that rules give a copy, and the rules that a schema refuses.

use snapshot::progress::Progress;

use super::Plan;
use crate::{
    rules::Rules,
    tests::{assert_parts, database},
};

/// Returns the SQL of the copy. The table `t` has the columns `id`, which stays, and `a`, which gets `rule`.
fn masked(engine: &'static str, sql: &str, options: &str, rule: &str) -> Result<String, String> {
    let rules = format!("{options}\n[tables.t]\nid = 'keep'\na = '{rule}'");
    let rules = Rules::parse(&rules, |_| Ok(String::new())).unwrap();
    let plan = Plan::new(
        Box::new(database(engine, sql)),
        Vec::new(),
        rules,
        Default::default(),
        &Progress::default(),
    );
    let compiled = plan.and_then(|plan| plan.compile(&Default::default(), Vec::new()));
    compiled
        .map(|copy| copy.scripts.concat())
        .map_err(|error| error.to_string())
}

#[test]
fn dropped_default_leaves_a_valid_column() {
    for (engine, sql, left) in [
        (
            "postgres",
            "CREATE TABLE public.t (id integer, a text DEFAULT 'Ann'::text NOT NULL);",
            "DEFAULT  NULL  NOT NULL)",
        ),
        (
            "postgres",
            "CREATE TABLE public.t (id integer, a text DEFAULT CASE WHEN true THEN NULL::text ELSE 'Ann'::text END);",
            "DEFAULT  NULL )",
        ),
        (
            "sqlite",
            "CREATE TABLE t (id, a DEFAULT 'Ann' COLLATE nocase);",
            "DEFAULT  NULL  COLLATE nocase)",
        ),
        (
            "mysql",
            "CREATE TABLE `t` (`id` int DEFAULT '1', `a` char(9) NOT NULL DEFAULT 'Ann' INVISIBLE);",
            "NOT NULL  INVISIBLE)",
        ),
    ] {
        assert_parts(
            &masked(engine, sql, "", "keep").unwrap_err(),
            &["no rule for the default of t.a"],
            &[],
        );
        assert_parts(
            &masked(engine, sql, "defaults.'t.a' = 'drop'", "keep").unwrap(),
            &[left],
            &["Ann"],
        );
    }
}

#[test]
fn dropped_column_takes_its_comma_and_its_indexes() {
    for (engine, sql) in [
        (
            "postgres",
            "CREATE TABLE public.t (id integer, a text); CREATE INDEX by_a ON public.t USING btree (a);",
        ),
        (
            "sqlite",
            "CREATE TABLE t (id, a text);\nCREATE INDEX by_a ON T (A);",
        ),
        (
            "mysql",
            "CREATE TABLE `t` (`id` int, `a` text, KEY `by_a` (`a`(8)));",
        ),
    ] {
        assert_parts(
            &masked(engine, sql, "", "drop").unwrap(),
            &["id"],
            &["text", "by_a", ","],
        );
    }
}

#[test]
fn column_of_a_view_cannot_be_dropped() {
    let sql = "CREATE TABLE public.t (id integer, a text); CREATE VIEW public.v AS SELECT a FROM public.t;";
    assert_parts(
        &masked("postgres", sql, "", "drop").unwrap_err(),
        &["CREATE VIEW public.v uses it"],
        &[],
    );
}

#[test]
fn comments_go_in_each_engine() {
    for (engine, sql) in [
        (
            "postgres",
            "CREATE TABLE public.t (id integer, a text); COMMENT ON TABLE public.t IS 'Ann';",
        ),
        ("sqlite", "CREATE TABLE t (id /* Ann */, a text);"),
        (
            "mysql",
            "CREATE TABLE `t` (`id` int COMMENT 'Ann', `a` text) COMMENT='Ann';",
        ),
    ] {
        assert_parts(
            &masked(engine, sql, "comments = 'drop'", "keep").unwrap(),
            &["text"],
            &["Ann"],
        );
    }
}

#[test]
fn labels_of_a_type_are_numbered_in_constants_too() {
    let sql = "CREATE TYPE public.e AS ENUM ('Ann', 'Bob'); CREATE TABLE public.t (id integer, a public.e);
        CREATE VIEW public.v AS SELECT 'Bob'::public.e, '{Bob,Ann}'::public.e[];";
    let copy = masked("postgres", sql, "enums.e = 'number'", "keep").unwrap();
    assert_parts(
        &copy,
        &["('label_1', 'label_2')", "'label_2'::public.e"],
        &["Ann", "Bob"],
    );
    let sql = format!("{sql} CREATE TYPE public.pair AS (one public.e);");
    assert_parts(
        &masked("postgres", &sql, "enums.e = 'number'", "keep").unwrap_err(),
        &["other types or partitions"],
        &[],
    );
}

#[test]
fn labels_of_a_column_are_numbered_once_no_check_needs_them() {
    let sql = "CREATE TABLE `t` (`id` int, `a` enum('Ann','Bob') DEFAULT 'Bob', CONSTRAINT `c` CHECK (`a` <> 'Ann'));";
    let options = "enums.'t.a' = 'number'\ndefaults.'t.a' = 'keep'";
    assert_parts(
        &masked("mysql", sql, options, "keep").unwrap_err(),
        &["an expression or a view"],
        &[],
    );
    let copy = masked(
        "mysql",
        sql,
        &format!("drop-constraints = ['c']\n{options}"),
        "keep",
    )
    .unwrap();
    assert_parts(&copy, &["DEFAULT 'label_2'"], &["Ann", "Bob"]);
}

#[test]
fn checks_are_tried_in_the_sql_of_their_engine() {
    for (engine, sql) in [
        (
            "postgres",
            "CREATE TABLE public.t (id integer, a text, CONSTRAINT short CHECK ((char_length(btrim(a)) < N)));",
        ),
        (
            "sqlite",
            "CREATE TABLE t (id, a text CONSTRAINT short CHECK (length(a) < N));",
        ),
        (
            "mysql",
            "CREATE TABLE `t` (`id` int, `a` text, CONSTRAINT `short` CHECK ((char_length(lcase(`a`)) < N)));",
        ),
    ] {
        assert_parts(
            &masked(engine, &sql.replace("< N", "< 99"), "", "hash").unwrap(),
            &["< 99"],
            &[],
        );
        assert_parts(
            &masked(engine, &sql.replace("< N", "< 3"), "", "hash").unwrap_err(),
            &["short"],
            &["cannot evaluate"],
        );
    }
}

#[test]
fn unique_index_must_keep_the_differences_of_new_values() {
    let with = |key| {
        masked(
            "postgres",
            &format!(
                "CREATE TABLE public.t (id integer, a text); CREATE UNIQUE INDEX u ON public.t USING btree ({key});"
            ),
            "",
            "hash",
        )
    };
    assert_parts(&with("lower(a)").unwrap(), &["UNIQUE"], &[]);
    assert_parts(&with("substr(a, 1, 2)").unwrap_err(), &["unique key"], &[]);
}

//! The schema that tenant 1 gets.

mod code;

use std::path::Path;

use snapshot::progress::Progress;
use tables::{database::Database, rows::Value};

use crate::{
    map::Map,
    subset::Request,
    tenant::TenantSource,
    tests::{assert_parts, database},
};

const ORDERS: &str =
    "CREATE TABLE public.orders (id integer NOT NULL, tenant_id integer NOT NULL);\n";

/// Returns the SQL and the cautions. The first table has the rows 5 of tenant 1, and 900 of tenant 2.
fn export(engine: &'static str, sql: &str) -> Result<(String, String), String> {
    export_beside("2", engine, sql)
}

fn export_beside(other: &str, engine: &'static str, sql: &str) -> Result<(String, String), String> {
    let source = select(other, engine, sql, "")?;
    Ok((
        source.scripts.concat() + &source.sequences.to_sql(source.schema.syntax),
        source.cautions().join("\n"),
    ))
}

fn select(
    other: &str,
    engine: &'static str,
    sql: &str,
    map: &str,
) -> Result<TenantSource<'static>, String> {
    let mut database = database(engine, sql);
    let width = database.description().tables[0].row_columns().count();
    for row in [["5", "1"], ["900", other]] {
        let mut row = row.map(|text| Some(Value::text(text))).to_vec();
        row.resize(width, None);
        database.insert(0, &row);
    }
    let request = Request {
        tenant: "tenant_id=1".parse().ok(),
        map: Map::parse(map, Path::new("map.toml")).unwrap(),
        ..Request::default()
    };
    let mut source = TenantSource::select(Box::new(database), request, &Progress::default())
        .map_err(|error| error.to_string())?;
    source
        .sequences
        .read(&mut source.input, &source.schema, &source.subset)
        .unwrap();
    Ok(source)
}

fn postgres(sql: &str) -> (String, String) {
    export("postgres", &[ORDERS, sql].concat()).unwrap()
}

fn partitions(method: &str, bounds: [&str; 2]) -> String {
    let mut sql = format!(
        "CREATE TABLE public.events (tenant_id integer) PARTITION BY {method} (tenant_id);\n"
    );
    for (name, bound) in ["events_acme", "events_bolt"].into_iter().zip(bounds) {
        sql += &format!(
            "CREATE TABLE public.{name} (tenant_id integer);
            ALTER TABLE ONLY public.events ATTACH PARTITION public.{name} FOR VALUES {bound};\n"
        );
    }
    sql
}

#[test]
fn lists_lose_the_values_and_partitions_of_others() {
    let (sql, _) = postgres(&partitions("LIST", ["IN (77, 1, NULL)", "IN (2)"]));
    assert_parts(
        &sql,
        &["events_acme FOR VALUES IN (1, NULL)"],
        &["77", "bolt"],
    );
}

#[test]
fn range_includes_its_start_and_not_its_end() {
    let (sql, _) = postgres(&partitions(
        "RANGE",
        ["FROM (1) TO (MAXVALUE)", "FROM (MINVALUE) TO (1)"],
    ));
    assert_parts(&sql, &["events_acme"], &["bolt"]);
}

#[test]
fn partitions_by_a_hash_stay() {
    let (sql, _) = postgres(&partitions(
        "HASH",
        [
            "WITH (modulus 2, remainder 0)",
            "WITH (modulus 2, remainder 1)",
        ],
    ));
    assert_parts(&sql, &["events_acme", "events_bolt"], &[]);
}

#[test]
fn objects_go_with_the_partition_that_they_need() {
    let (sql, cautions) = postgres(
        &(partitions("LIST", ["IN (1)", "IN (2)"])
            + "CREATE VIEW public.inner_view AS SELECT * FROM public.events_bolt;
        CREATE VIEW public.outer_view AS SELECT * FROM public.inner_view;
        COMMENT ON TABLE public.orders IS 'see events_bolt';"),
    );
    assert_parts(&sql, &["public.orders"], &["bolt", "_view"]);
    assert_parts(&cautions, &["inner_view, outer_view"], &[]);
}

#[test]
fn partial_index_of_another_tenant_goes() {
    let (sql, _) = postgres("CREATE INDEX ours ON public.orders USING btree (id) WHERE (tenant_id = 1);
        CREATE INDEX theirs ON public.orders USING btree (id) WHERE (tenant_id = ANY (ARRAY[2, 3]));");
    assert_parts(&sql, &["ours"], &["theirs"]);
}

#[test]
fn sequence_continues_after_the_last_value_of_the_tenant() {
    let create = "CREATE SEQUENCE public.s START WITH 800;";
    let alter = "ALTER TABLE ONLY public.orders ALTER COLUMN id";
    for (sql, last) in [
        (
            format!("{create} ALTER SEQUENCE public.s OWNED BY public.orders.id;"),
            5,
        ),
        (
            format!("{create} {alter} SET DEFAULT (nextval('public.s'::regclass) + 2);"),
            3,
        ),
        (
            format!(
                "{alter} ADD GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME public.s START WITH 800);"
            ),
            5,
        ),
    ] {
        let (sql, _) = postgres(&(sql + "SELECT pg_catalog.setval('public.s', 900, true);"));
        assert_parts(
            &sql,
            &["START WITH 1", &format!("('public.s', {last}, true)")],
            &["800", "900"],
        );
    }
}

#[test]
fn mysql_loses_its_counters_partitions_and_definers() {
    let (sql, _) = export("mysql", "CREATE TABLE `orders` (`id` int NOT NULL AUTO_INCREMENT, `tenant_id` int NOT NULL)
        PARTITION BY LIST (`tenant_id`) (PARTITION acme VALUES IN (1), PARTITION bolt VALUES IN (2));
        ALTER TABLE `orders` AUTO_INCREMENT=901;
        CREATE DEFINER=`admin`@`%` VIEW `all_orders` AS select `id` from `orders`;").unwrap();
    assert_parts(
        &sql,
        &["NOT NULL AUTO_INCREMENT", "all_orders"],
        &["bolt", "901", "admin"],
    );
}

#[test]
fn refuses_a_table_or_a_bound_in_an_unknown_form() {
    for sql in [
        &partitions("LIST", ["IN (1)", "NEAR (2)"]),
        "CREATE TABLE public.events_bolt PARTITION OF public.orders FOR VALUES IN (2);",
    ] {
        let error = export("postgres", &[ORDERS, sql].concat()).unwrap_err();
        assert_parts(&error, &["events_bolt has an unknown form"], &[]);
    }
}

#[test]
fn sqlite_loses_the_views_and_indexes_of_others_in_any_spelling() {
    for condition in [
        "tenant_id = 2",
        "TENANT_ID==2",
        "2 = [tenant_id]",
        "tenant_id IS '2'",
        "tenant_id in (2, 3)",
        "(tenant_id) = (2) OR id & 1 AND tenant_id = 3",
    ] {
        let script = format!(
            "CREATE TABLE orders (id, tenant_id);
CREATE VIEW bolt_view AS SELECT id FROM orders WHERE {condition};
CREATE INDEX bolt_index ON orders (id) WHERE {condition};
CREATE UNIQUE INDEX unique_one ON orders (id) WHERE {condition};
CREATE VIEW ours AS SELECT id FROM orders WHERE tenant_id = 1;"
        );
        let (sql, cautions) = export("sqlite", &script).unwrap();
        assert_parts(&sql, &["ours"], &["bolt", "unique_one"]);
        assert_parts(
            &cautions,
            &[
                "objects: bolt_index, bolt_view",
                "needs: index orders.unique_one",
            ],
            &["ours"],
        );
    }
}

#[test]
fn view_that_compares_the_tenant_column_with_a_key_stays_behind() {
    for condition in [
        "tenant_id <> 2",
        "NOT tenant_id = 2",
        "tenant_id NOT IN (2)",
        "2 != tenant_id",
        "tenant_id = 2 IS FALSE",
        "id + tenant_id = 2",
        "tenant_id = 2 - 1",
        "tenant_id = 2 OR id > 3",
        "tenant_id IN (id, 2)",
        "tenant_id = \"bolt\"",
        "lower(orders.tenant_id) LIKE 'bolt'",
        "CAST(tenant_id AS text) COLLATE NOCASE = '2'",
        "CASE tenant_id WHEN 2 THEN 0 END",
    ] {
        let script = format!(
            "CREATE TABLE orders (id, tenant_id);\nCREATE VIEW paying AS SELECT id FROM orders WHERE {condition};"
        );
        let (sql, cautions) = export("sqlite", &script).unwrap();
        assert_parts(&sql, &[], &["paying"]);
        assert_parts(&cautions, &["needs: view paying"], &[]);
    }
}

#[test]
fn default_with_the_key_of_a_tenant_stays_behind() {
    for (engine, table) in [
        ("postgres", "public.orders"),
        ("mysql", "orders"),
        ("sqlite", "orders"),
    ] {
        for (default, is_of_other) in [
            ("2", true),
            ("'2'", true),
            ("(2)", true),
            ("1", true),
            ("0", false),
            ("NULL", false),
        ] {
            let script =
                format!("CREATE TABLE {table} (id bigint, tenant_id bigint DEFAULT {default});");
            let (sql, cautions) = export(engine, &script).unwrap();
            assert_eq!(!sql.contains(default), is_of_other, "{sql}");
            assert_eq!(
                cautions.contains("orders.tenant_id"),
                is_of_other,
                "{engine} {default}: {cautions}"
            );
        }
    }
}

#[test]
fn objects_that_name_no_other_tenant_stay_silently() {
    let (sql, cautions) = postgres(
        "COMMENT ON COLUMN public.orders.tenant_id IS 'the owner';
CREATE VIEW public.built_in AS SELECT id FROM public.orders WHERE (tenant_id <> 0);
CREATE VIEW public.padded AS SELECT id FROM public.orders WHERE (tenant_id = '01');
CREATE VIEW public.unowned AS SELECT id FROM public.orders WHERE (tenant_id = 0 OR id > 3);
CREATE VIEW public.short AS SELECT id FROM public.orders WHERE (length((tenant_id)::text) = 2);",
    );
    assert_parts(
        &sql,
        &["the owner", "built_in", "padded", "unowned", "short"],
        &[],
    );
    assert_eq!(cautions, "");
}

#[test]
fn trigger_goes_with_a_view_that_it_names_in_single_quotes() {
    let (sql, cautions) = export(
        "sqlite",
        "CREATE TABLE orders (id, tenant_id);
CREATE VIEW b AS SELECT * FROM orders WHERE tenant_id = 2;
CREATE TRIGGER g INSTEAD OF INSERT ON main.'B' BEGIN SELECT 1; END;",
    )
    .unwrap();
    assert_parts(&sql, &[], &["VIEW b", "TRIGGER g"]);
    assert_parts(&cautions, &["objects: b, g"], &[]);
}

#[test]
fn comparisons_that_postgres_rewrites_count() {
    for condition in [
        "((tenant_id)::character(1) = '2'::bpchar)",
        "((tenant_id >= 2) AND (tenant_id <= 3))",
        "('2'::text <> (tenant_id)::text)",
    ] {
        let (sql, cautions) = postgres(&format!(
            "CREATE VIEW public.some_rows AS SELECT id FROM public.orders WHERE {condition};"
        ));
        assert_parts(&sql, &[], &["some_rows"]);
        assert_parts(&cautions, &["needs: view some_rows"], &[]);
    }
}

#[test]
fn key_of_another_tenant_stays_behind_however_it_reaches_the_column() {
    for (other, constant) in [("2", "2"), ("b", "'b'"), ("bolt", "'Bolt'")] {
        for object in [
            "VIEW x AS SELECT tenant_id t FROM orders WHERE t = KEY",
            "VIEW x AS SELECT * FROM renamed WHERE id = KEY",
            "VIEW x AS SELECT * FROM orders WHERE tenant_id IN (VALUES (KEY))",
            "VIEW x AS SELECT * FROM orders WHERE (tenant_id, id) = (KEY, 7)",
            "VIEW x AS SELECT id FROM orders WHERE (SELECT tenant_id FROM orders ORDER BY id LIMIT 9) = KEY",
            "VIEW x AS WITH k (id) AS (SELECT tenant_id FROM orders) SELECT * FROM k WHERE id = KEY",
            "VIEW x AS SELECT * FROM (SELECT id FROM orders UNION SELECT tenant_id FROM orders) WHERE id = KEY",
            "VIEW x AS SELECT * FROM orders WHERE tenant_id = id AND id = KEY",
            "VIEW x AS SELECT * /* tenant_id = KEY */ FROM orders",
            "VIEW x AS WITH k (a, id) AS (SELECT * FROM orders) SELECT a FROM k WHERE id = KEY",
            "TABLE x (id, tenant_id /* KEY is the largest */)",
            "VIEW x AS SELECT coalesce(tenant_id, KEY) FROM orders",
            "VIEW x AS WITH k AS (SELECT KEY AS v) SELECT id FROM orders JOIN k ON v = tenant_id",
            "TRIGGER x AFTER DELETE ON orders BEGIN INSERT INTO orders (tenant_id) VALUES (KEY); END",
            "TRIGGER x AFTER DELETE ON orders BEGIN INSERT INTO orders VALUES (old.id, KEY); END",
            "TRIGGER x AFTER DELETE ON orders BEGIN INSERT INTO orders SELECT old.id, KEY; END",
        ] {
            for (key, is_key) in [(constant, true), ("0", false)] {
                let script = format!(
                    "CREATE TABLE orders (id, tenant_id);\nCREATE VIEW renamed AS SELECT tenant_id AS id FROM orders;\nCREATE {};",
                    object.replace("KEY", key)
                );
                let (sql, _) = export_beside(other, "sqlite", &script).unwrap();
                assert_eq!(!sql.contains(key), is_key, "{script}: {sql}");
            }
        }
    }
}

#[test]
fn function_with_a_key_in_its_body_stays_behind() {
    for (body, has_key) in [
        ("DECLARE t int := 2; BEGIN NEW.tenant_id := t; END", true),
        ("EXECUTE 'DELETE FROM orders WHERE tenant_id = 2'", true),
        ("PERFORM set_config('app.current_tenant', '2', true)", true),
        (r"EXECUTE E'DELETE FROM orders WHERE\ntenant_id = 2'", true),
        ("CALL purge(0x2)", true),
        ("EXECUTE 'DELETE FROM orders WHERE tenant_id = $2'", false),
        (
            "INSERT INTO orders (tenant_id, id) VALUES (NEW.tenant_id, 2)",
            false,
        ),
    ] {
        let (sql, _) = postgres(&format!("CREATE FUNCTION public.f() RETURNS trigger LANGUAGE plpgsql AS $$ {body} $$;
            CREATE PROCEDURE public.purge(t integer) LANGUAGE sql AS $$ DELETE FROM orders WHERE tenant_id = t $$;"));
        assert_eq!(!sql.contains("public.f("), has_key, "{body}");
    }
}

#[test]
fn comment_with_the_key_of_another_tenant_goes() {
    let script = ORDERS.replace("tenant_id integer", "tenant_id text")
        + "COMMENT ON TABLE public.orders IS 'Bolt-Ltd pays late';";
    assert_parts(
        &export_beside("bolt-ltd", "postgres", &script).unwrap().0,
        &["orders"],
        &["late"],
    );
}

#[test]
fn amount_that_equals_a_key_gives_no_caution() {
    let (_, cautions) = postgres("CREATE VIEW public.x AS SELECT tenant_id, round(id, 2), CASE id WHEN 2 THEN 2 END, (0)::numeric(9,2) FROM public.orders
        WHERE id BETWEEN 1 AND 2 AND id IN (7, 2) AND EXISTS (SELECT 2 FROM public.orders) GROUP BY 2 HAVING count(*) > 2 LIMIT 2;");
    assert_eq!(cautions, "");
}

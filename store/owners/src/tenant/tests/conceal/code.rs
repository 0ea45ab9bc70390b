//! The code that stays behind.

use std::path::Path;

use tables::{database::Database, schema::Schema};

use super::{ORDERS, select};
use crate::{
    map::Map,
    tenant::conceal::code::{Code, Doubt, inventory, waiting},
    tests::{assert_parts, database},
};

const OWNERS: &str = "[owners]\norders = { column = \"tenant_id\" }\n";
const SIGN: &str = "CREATE FUNCTION public.sign(n integer) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT hmac(n::text, 'hunter-two', 'sha256') $$;\n";

fn read(sql: &str, map: &str) -> (Schema, Map) {
    let database = database("postgres", &[ORDERS, sql].concat());
    let map = Map::parse(&[map, OWNERS].join("\n"), Path::new("map.toml"));
    (Schema::read(database.description()).unwrap(), map.unwrap())
}

fn listed(sql: &str) -> Vec<Code> {
    let (schema, map) = read(sql, "");
    inventory(&schema, &map)
}

fn function(body: &str) -> String {
    format!("CREATE FUNCTION public.f() RETURNS trigger LANGUAGE plpgsql AS $$ {body} $$;")
}

/// Returns the SQL with the descriptions that have changed, and the names that the tenant is told.
fn delivered(engine: &'static str, sql: &str, map: &str) -> (String, Vec<String>) {
    let source = select("2", engine, sql, &[map, OWNERS].join("\n")).unwrap();
    let tables = source.schema.tables.iter().map(|table| {
        let changed = source.descriptions.get(&table.index);
        format!("{:?}", changed.unwrap_or(&table.description))
    });
    let told = source.omissions.iter().flat_map(|one| one.items.clone());
    (
        source.scripts.concat() + &tables.collect::<String>(),
        told.collect(),
    )
}

#[test]
fn recognises_credentials_in_code() {
    for body in [
        r#"PERFORM post('{"Authorization": "Basic b3A6cHc="}')"#,
        "PERFORM post(jsonb_build_object('x-api-key', 'letmein'))",
        "PERFORM dblink('host=billing password=letmein', 'SELECT')",
        "PERFORM post('https://op:letmein@billing.test')",
        "PERFORM post('https://chat.test/hooks/T0/a8Fk2Lq9Zx7Bn4Rt')",
        "DECLARE api_key varchar(40) := 'letmein'; BEGIN END",
        "IF NEW.password = 'letmein' THEN RETURN NEW; END IF",
        "NEW.note := pgp_sym_encrypt(NEW.note, 'letmein')",
        "-- the password is letmein2\n RETURN NEW",
    ] {
        let doubt = listed(&function(body))[0].doubt;
        assert_eq!(doubt, Some(Doubt::Credential), "{body}");
    }
}

#[test]
fn code_that_only_handles_credentials_or_keys_is_not_doubtful() {
    for body in [
        "NEW.token := encode(gen_random_bytes(16), 'base64')",
        "NEW.password := crypt(NEW.password, gen_salt('bf'))",
        "NEW.password := '********'",
        "NEW.tenant_id := (auth.jwt() ->> 'tenant_id')::int",
        "NEW.tenant_id := current_setting('request.jwt.claim.tenant', true)",
        "PERFORM post(jsonb_build_object('Authorization', 'Bearer ' || vault()))",
        "IF TG_OP = 'INSERT' AND NEW.tenant_id <> 0 THEN RAISE 'the password is wrong'; END IF",
        "RETURN pick('0123456789abcdefghijklmnopqrstuvwxyz')",
    ] {
        assert_eq!(listed(&function(body))[0].doubt, None, "{body}");
    }
}

#[test]
fn lists_code_but_not_the_plain_parts_of_tables() {
    let all = listed(
        "CREATE TABLE public.notes (id integer DEFAULT nextval('public.s'::regclass), state text DEFAULT 'draft'::text,
            api_key text DEFAULT 'letmein'::text, at date DEFAULT now(), CONSTRAINT positive CHECK (id > 0));
        COMMENT ON EXTENSION citext IS 'texts';
        COMMENT ON COLUMN public.notes.state IS 'draft or sent';
        CREATE INDEX plain ON public.orders USING btree (tenant_id) WITH (fillfactor='70');
        CREATE INDEX only_theirs ON public.orders USING btree (id) WHERE (tenant_id = 2);
        CREATE INDEX not_theirs ON public.orders USING btree (id) WHERE (tenant_id <> 2);
        CREATE TRIGGER hook AFTER INSERT ON public.orders FOR EACH ROW EXECUTE FUNCTION public.f();",
    );
    let all: Vec<_> = all.iter().map(|code| (&*code.name, code.doubt)).collect();
    let expected = [
        ("comment notes.state", None),
        ("default notes.api_key", Some(Doubt::Credential)),
        ("index orders.not_theirs", Some(Doubt::TenantKey)),
        ("trigger orders.hook", None),
    ];
    assert_eq!(all, expected);
}

#[test]
fn schema_of_a_new_tenant_changes_no_name_and_no_digest() {
    let schema = |name: &str| {
        format!(
            "CREATE SCHEMA {name}; COMMENT ON SCHEMA {name} IS '{name} Ltd'; CREATE TABLE {name}.tasks (id integer);
            CREATE FUNCTION {name}.f() RETURNS void LANGUAGE sql AS $$ DELETE FROM {name}.tasks $$;"
        )
    };
    let first = listed(&schema("a"));
    assert_eq!(first[0].name, "function *.f");
    assert_eq!(first, listed(&(schema("a") + &schema("bolt"))));
}

#[test]
fn code_waits_if_it_is_doubtful_new_or_changed() {
    let (plain, doubtful) = (function("RETURN NEW"), function("NEW.tenant_id := 7"));
    let seen = |sql: &str| {
        format!(
            "[seen.code]\n\"function f\" = {:?}\n",
            listed(sql)[0].digest
        )
    };
    let (deliver, withhold) = (
        "[code]\n\"function f\" = \"deliver\"\n",
        "[code]\n\"function f\" = \"withhold\"\n",
    );
    for (sql, map, reason) in [
        (&plain, String::new(), None),
        (&plain, seen(&plain), None),
        (&plain, "[seen]".to_owned(), Some("is new")),
        (&plain, seen(&doubtful), Some("has changed")),
        (&plain, "new = \"deliver\"\n[seen]".to_owned(), None),
        (
            &doubtful,
            "new = \"deliver\"".to_owned(),
            Some("may have the key of a tenant"),
        ),
        (
            &doubtful,
            seen(&doubtful),
            Some("may have the key of a tenant"),
        ),
        (&doubtful, seen(&doubtful) + deliver, None),
        (&doubtful, seen(&plain) + deliver, Some("has changed")),
        (&doubtful, seen(&plain) + withhold, None),
    ] {
        let (schema, parsed) = read(sql, &map);
        let found = waiting(&schema, &parsed).pop().map(|problem| problem.what);
        let expected = reason.map(|reason| format!("the function f {reason}"));
        assert_eq!(found, expected, "{map}");

        let (copy, _) = delivered("postgres", &[ORDERS, sql].concat(), &map);
        let goes_out = reason.is_none() && !map.contains("withhold");
        assert_eq!(copy.contains("public.f("), goes_out, "{map}");
    }
}

#[test]
fn all_that_needs_withheld_code_goes_with_it() {
    let sql = format!(
        "CREATE TABLE public.orders (id integer, tenant_id integer, mark text DEFAULT public.sign(0) NOT NULL,
            seal text GENERATED ALWAYS AS (public.sign(id)) STORED NOT NULL, sign text,
            CONSTRAINT signed CHECK (mark = public.sign(id)), CONSTRAINT sealed CHECK (seal IS NOT NULL));
        {SIGN} {}
        CREATE TRIGGER hook AFTER INSERT ON public.orders FOR EACH ROW EXECUTE FUNCTION public.f();
        ALTER TABLE public.orders DISABLE TRIGGER hook;
        CREATE INDEX by_sign ON public.orders USING btree (public.sign(id));
        CREATE VIEW public.signs AS SELECT public.sign(id) FROM public.orders;
        CREATE VIEW public.harmless AS SELECT sign FROM public.orders;",
        function("NEW.mark := sign(NEW.id)")
    );
    let (copy, told) = delivered("postgres", &sql, "");
    assert_parts(
        &copy,
        &[
            "harmless",
            "AS ( NULL ) STORED  NULL ",
            "DEFAULT  NULL  NOT NULL",
        ],
        &["hunter", "sign(", "hook", "seal IS"],
    );
    assert_eq!(
        told.join(", "),
        "check orders.sealed, check orders.signed, default orders.mark, function f, function sign, generated orders.seal, \
        index orders.by_sign, trigger orders.hook, view signs"
    );
}

#[test]
fn table_that_cannot_do_without_withheld_code_stops_the_export() {
    let sql = format!(
        "{ORDERS}{SIGN}CREATE TABLE public.parts (id integer) PARTITION BY LIST (public.sign(id));"
    );
    let error = select("2", "postgres", &sql, OWNERS).err().unwrap();
    assert_parts(&error, &["function sign: the table parts needs it"], &[]);
}

#[test]
fn inline_defaults_and_comments_go_and_the_tenant_learns_no_name_of_another() {
    for (engine, comment) in [
        ("mysql", "COMMENT 'password: letmein'"),
        ("sqlite", "/* password: letmein2 */"),
    ] {
        let sql = format!(
            "CREATE TABLE orders (id int {comment}, tenant_id int, api_key text NOT NULL DEFAULT 'letmein');
CREATE VIEW for_bolt AS SELECT id FROM orders WHERE tenant_id <> 2;"
        );
        let (copy, told) = delivered(engine, &sql, "withhold = ['orders.api_key']");
        assert_parts(&copy, &["api_key text NOT NULL"], &["letmein", "bolt"]);
        assert_eq!(
            told,
            [
                "api_key",
                "comment orders",
                "default orders.api_key",
                "view"
            ]
        );
    }
}

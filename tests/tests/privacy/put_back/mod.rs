//! `import --put-back` and `--new-ids`.

mod concurrency;
mod credentials;
mod deliveries;
mod gained;
mod new_ids;
mod parents;
mod postgres;
mod refusals;
mod strangers;

use souverain_tests::program::{CommandOutput, Sandbox, of_type};

use super::{SERVER, new_database, run};

const TENANT: &str = "--tenant tenants.id=1 --shared totals";
/// Options for the same tenant with a map without owners, which an export translates.
const BARE: &str = "--tenant tenants.id=1 --shared totals --map bare.toml";
const TABLES: [&str; 7] = [
    "countries",
    "totals",
    "tenants",
    "users",
    "notes",
    "tags",
    "tickets",
];

/// A home, and a database with the tables of `shop.sql`.
struct Shop {
    sandbox: Sandbox,
    url: String,
}

impl Shop {
    fn postgres() -> Self {
        Self::at(new_database())
    }

    fn sqlite() -> Self {
        Self::at("sqlite:shop.sqlite".to_owned())
    }

    fn both() -> [Self; 2] {
        [Self::sqlite(), Self::postgres()]
    }

    fn at(url: String) -> Self {
        let sandbox = Sandbox::new();
        sandbox.write("bare.toml", "shared = []");
        let shop = Self { sandbox, url };
        shop.sql(include_str!("shop.sql"));
        shop
    }

    fn is_sqlite(&self) -> bool {
        self.url.starts_with("sqlite:")
    }

    fn sql(&self, sql: &str) -> String {
        let output = match self.url.strip_prefix("sqlite:") {
            Some(file) => (self.sandbox).sqlite(file, &format!("PRAGMA foreign_keys=ON;\n{sql}")),
            None => SERVER.psql(&self.url, sql),
        };
        output.trim_end().to_owned()
    }

    /// Adds a trigger with one statement.
    fn trigger(&self, name: &str, event: &str, statement: &str) {
        self.sql(&match self.is_sqlite() {
            true => format!("CREATE TRIGGER {name} AFTER {event} BEGIN {statement}; END"),
            false => format!(
                "CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {statement}; RETURN NULL; END $$;
                 CREATE TRIGGER {name} AFTER {event} FOR EACH ROW EXECUTE FUNCTION {name}()"
            ),
        });
    }

    /// Returns all rows of all tenants.
    fn rows(&self) -> String {
        let select = |table| {
            format!(
                "SELECT '{table}', * FROM {table} ORDER BY 2, {};",
                match table {
                    "countries" | "totals" => 2,
                    _ => 3,
                }
            )
        };
        self.sql(&TABLES.map(select).concat())
    }

    /// Runs a command whose arguments have no spaces. The word `DB` stands for the database.
    fn run(&self, command: &str) -> CommandOutput {
        run(
            &self.sandbox,
            &format!("{command} ").replace(" DB ", &format!(" {} ", self.url)),
        )
    }

    fn export(&self, options: &str) -> String {
        let exported = self
            .run(&format!("export DB {options}"))
            .complete_unless(&["unowned-rows"]);
        exported.stdout.trim_end().to_owned()
    }

    fn put_back(&self, snapshot: &str, options: &str) -> CommandOutput {
        self.run(&format!(
            "import {snapshot} --into DB {TENANT} --put-back {options}"
        ))
    }

    /// Asserts that a put-back fails with a text, and changes nothing.
    #[track_caller]
    fn assert_refuses(&self, snapshot: &str, options: &str, text: &str) {
        let before = self.rows();
        self.put_back(snapshot, options).failed(1, text);
        assert_eq!(self.rows(), before);
    }

    /// Runs the command that an import has printed.
    fn undo(&self, import: &CommandOutput) -> CommandOutput {
        undo(&self.sandbox, import)
    }
}

/// Returns the last command that an import has printed to undo it. Its arguments have no spaces.
fn undo_command(import: &CommandOutput) -> String {
    let mut lines = import.stdout.lines().rev();
    let command = lines.find_map(|line| line.strip_prefix("to undo: souverain "));
    command.expect("prints a command").replace('\'', "")
}

#[track_caller]
pub(super) fn undo(sandbox: &Sandbox, import: &CommandOutput) -> CommandOutput {
    run(sandbox, &undo_command(import)).succeeded()
}

#[test]
fn tenant_returns_while_others_keep_their_changes_and_the_printed_command_undoes_it() {
    for shop in Shop::both() {
        let snapshot = shop.export("");
        let of_others =
            "UPDATE notes SET body = 'newer' WHERE id = 2; INSERT INTO tags VALUES (2, 'newer');
            INSERT INTO countries VALUES ('ES')";
        shop.sql(of_others);
        let wanted = shop.rows();
        shop.sql(
            "UPDATE users SET boss_id = NULL WHERE tenant_id = 1; DELETE FROM users WHERE id = 3;
             INSERT INTO users (id, tenant_id, email) VALUES (5, 1, 'cy@one.test');
             INSERT INTO notes VALUES (5, 1, 5, 'new', 'new'); INSERT INTO tags VALUES (1, 'twice'), (5, 'new');
             DELETE FROM tags WHERE label IS NULL; UPDATE notes SET body = NULL, user_id = 5 WHERE id = 1",
        );
        let broken = shop.rows();
        let dry_run = shop
            .put_back(&snapshot, "--dry-run --json")
            .succeeded()
            .objects();
        let counts = of_type(&dry_run, "tenant_table").into_iter().map(|table| {
            format!(
                "{} {} {} {}",
                table["table"], table["inserted"], table["changed"], table["deleted"]
            )
        });
        let mut counts = Vec::from_iter(counts);
        counts.sort();
        assert_eq!(
            counts.join(", "),
            r#""notes" 1 1 1, "tags" 2 0 2, "tickets" 0 1 0, "users" 1 1 1"#
        );
        assert_eq!(
            (shop.rows(), shop.sandbox.snapshot_cids().len()),
            (broken.clone(), 1)
        );

        let import = shop.put_back(&snapshot, "").succeeded();
        assert_eq!(shop.rows(), wanted);
        let again = shop.put_back(&snapshot, "").succeeded();
        assert_eq!(
            again.stdout,
            "tenant tenants.id=1: no row differs from the snapshot\n"
        );

        let undone = shop.undo(&import);
        assert_eq!(shop.rows(), broken);
        // Each state before a put-back is the newest snapshot of its own source.
        shop.run("forget --keep-last 1 --prune --yes").succeeded();
        shop.undo(&undone);
        assert_eq!(shop.rows(), wanted);
        shop.undo(&import);
        assert_eq!(shop.rows(), broken);
        shop.run("log verify").succeeded();
    }
}

#[test]
fn deleted_tenant_returns_and_undoing_deletes_it_again() {
    for shop in Shop::both() {
        let (snapshot, wanted) = (shop.export(""), shop.rows());
        shop.sql("DELETE FROM tickets WHERE id = 1; DELETE FROM tenants WHERE id = 1");
        let deleted = shop.rows();
        let import = shop.put_back(&snapshot, "").succeeded();
        assert_eq!((shop.rows(), &*import.stderr), (wanted, ""));
        shop.undo(&import);
        assert_eq!(shop.rows(), deleted);
    }
}

#[test]
fn rows_that_lost_their_tenant_return_only_with_its_row() {
    for shop in Shop::both() {
        shop.sql(
            "CREATE TABLE forms (id integer PRIMARY KEY, tenant_id integer REFERENCES tenants ON DELETE SET NULL);
             CREATE TABLE answers (id integer PRIMARY KEY, form_id integer NOT NULL REFERENCES forms);
             INSERT INTO forms VALUES (1, 1), (2, 2), (3, NULL); INSERT INTO answers VALUES (1, 1), (3, 3)",
        );
        let snapshot = shop.export("");
        let select = "SELECT * FROM forms ORDER BY 1; SELECT count(*) FROM answers";
        shop.sql("UPDATE forms SET tenant_id = NULL WHERE id = 1");
        shop.assert_refuses(
            &snapshot,
            "",
            "forms id=1 now belongs to another tenant, or to none",
        );
        shop.sql("DELETE FROM tenants WHERE id = 1");
        let import = shop.put_back(&snapshot, "").succeeded();
        assert_eq!(shop.sql(select), "1|1\n2|2\n3|\n2");
        shop.undo(&import);
        assert_eq!(shop.sql(select), "1|\n2|2\n3|\n2");
    }
}

#[test]
fn rows_swap_their_unique_values_back() {
    for shop in Shop::both() {
        let (snapshot, wanted) = (shop.export(""), shop.rows());
        shop.sql(
            "UPDATE users SET email = 'x' WHERE id = 1; UPDATE users SET email = 'ann@one.test' WHERE id = 3;
             UPDATE users SET email = 'cy@one.test' WHERE id = 1",
        );
        shop.put_back(&snapshot, "").succeeded();
        assert_eq!(shop.rows(), wanted);
    }
}

#[test]
fn values_that_triggers_set_in_own_rows_return_too() {
    for shop in Shop::both() {
        let stamp = "UPDATE notes SET changed = changed || '+' WHERE id = NEW.id";
        shop.trigger("stamp", "UPDATE OF body ON notes", stamp);
        shop.trigger(
            "tag",
            "INSERT ON notes",
            "INSERT INTO tags VALUES (NEW.id, 'new')",
        );
        let (snapshot, wanted) = (shop.export(""), shop.rows());
        shop.sql("UPDATE notes SET body = 'wrong' WHERE id = 1; DELETE FROM notes WHERE id = 3");
        shop.put_back(&snapshot, "").succeeded();
        assert_eq!(shop.rows(), wanted);
    }
}

#[test]
fn new_optional_column_keeps_its_values_and_new_table_its_rows() {
    for shop in Shop::both() {
        let snapshot = shop.export("");
        shop.sql(
            "ALTER TABLE notes ADD colour text DEFAULT 'white'; UPDATE notes SET colour = 'red', body = 'wrong';
             DELETE FROM notes WHERE id = 3; CREATE TABLE later (tenant_id integer REFERENCES tenants); INSERT INTO later VALUES (1)",
        );
        let import = shop.put_back(&snapshot, "").incomplete();
        import.assert_stderr_has("get the defaults: notes.colour");
        import.assert_stderr_has("stay as they are: later");
        let rows = shop.sql(
            "SELECT id, substr(body, 1, 2), colour FROM notes ORDER BY 1; SELECT * FROM later",
        );
        assert_eq!(rows, "1|it|red\n2|wr|red\n3||white\n1");
    }
}

#[test]
fn large_database_is_read_by_lookups_and_rows_without_their_parent_are_reclaimed() {
    for shop in Shop::both() {
        let filler = "x".repeat(1500);
        shop.sql(&format!(
            "WITH RECURSIVE n (i) AS (SELECT 100 UNION ALL SELECT i + 1 FROM n WHERE i < 7000)
             INSERT INTO notes SELECT i, 2, 2, '{filler}', 'old' FROM n;
             INSERT INTO notes VALUES (7001, 1, NULL, 'last', 'old'), (-1, 1, 1, 'negative', 'old');
             INSERT INTO tags VALUES (-1, 'negative'), (7001, 'last')"
        ));
        let (snapshot, wanted) = (shop.export(""), shop.rows());
        // Without foreign keys, the tags of the note stay.
        let unchecked = if shop.is_sqlite() {
            "PRAGMA foreign_keys=OFF;"
        } else {
            ""
        };
        shop.sql(&format!("{unchecked} DELETE FROM notes WHERE id = 1; UPDATE tickets SET user_id = NULL WHERE id = 1;
            INSERT INTO users (id, tenant_id, email) VALUES (5, 1, 'new@one.test')"));
        let broken = shop.rows();
        let import = shop.put_back(&snapshot, "").succeeded();
        assert!(shop.rows() == wanted);
        shop.undo(&import);
        assert!(shop.rows() == broken);
    }
}

#[test]
fn sqlite_keeps_kinds_of_values_counters_and_text_indexes() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE mixed (name TEXT PRIMARY KEY, tenant_id INT REFERENCES tenants, value);
         CREATE TABLE pairs (tenant_id INT REFERENCES tenants, \"a b\" TEXT, value, PRIMARY KEY (tenant_id, \"a b\")) WITHOUT ROWID;
         CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INT REFERENCES tenants, body TEXT);
         CREATE VIRTUAL TABLE search USING fts5(body);
         CREATE TRIGGER index_it AFTER INSERT ON counted BEGIN INSERT INTO search (rowid, body) VALUES (NEW.id, NEW.body); END;
         CREATE TRIGGER drop_it AFTER DELETE ON counted BEGIN DELETE FROM search WHERE rowid = OLD.id; END;
         INSERT INTO mixed VALUES ('a', 1, 0.1), ('b', 1, X'00FF'), ('c', 1, '7'), ('d', 1, 7), ('e', 1, CAST(X'FF0A' AS TEXT));
         INSERT INTO pairs VALUES (1, 'x', 1), (2, 'x', 2); INSERT INTO counted VALUES (1, 1, 'apple')",
    );
    let select = "SELECT name, typeof(value), hex(value) FROM mixed WHERE tenant_id = 1 ORDER BY 1; SELECT * FROM pairs;
        SELECT rowid FROM search('apple OR pear')";
    let (snapshot, wanted) = (shop.export(""), shop.sql(select));
    // The new row of the other tenant gets the rowid of a deleted one.
    shop.sql(
        "DELETE FROM mixed; INSERT INTO mixed VALUES ('z', 2, 0); UPDATE pairs SET value = '1' WHERE tenant_id = 1;
         DELETE FROM counted; INSERT INTO counted VALUES (9, 1, 'pear')",
    );
    shop.put_back(&snapshot, "").succeeded();
    assert_eq!(shop.sql(select), wanted);
    assert_eq!(
        shop.sql("SELECT seq FROM sqlite_sequence; SELECT name FROM mixed WHERE tenant_id = 2"),
        "9\nz"
    );
}

#[test]
fn sqlite_rows_with_null_in_their_primary_key_return() {
    let shop = Shop::sqlite();
    shop.sql(
        "CREATE TABLE lax (name TEXT PRIMARY KEY, tenant_id INT REFERENCES tenants, value);
         INSERT INTO lax VALUES (NULL, 1, 1), (NULL, 1, 2), (NULL, 2, 3)",
    );
    let (snapshot, select) = (shop.export(""), "SELECT value FROM lax ORDER BY 1");
    shop.sql("UPDATE lax SET value = value + 10");
    let import = shop.put_back(&snapshot, "").succeeded();
    assert_eq!(shop.sql(select), "1\n2\n13");
    shop.undo(&import);
    assert_eq!(shop.sql(select), "11\n12\n13");
}

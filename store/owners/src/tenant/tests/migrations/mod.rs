//! Tests the deliveries after a migration, before and after the operator accepts it.

mod shared;

use std::fs;

use protocol::manifest::OmissionKind;
use snapshot::progress::Progress;

use super::{outcome, owners::Application, sample::Sample};
use crate::{
    subset::{ForeignRows, Request},
    tenant::{TenantSource, draft_for_plan, newly_seen},
};

const SHOP: &str = "
    CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO tenants VALUES (1, 'acme'), (2, 'birch');
    CREATE TABLE colours (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO colours VALUES (1, 'red');
    CREATE TABLE orders (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, item TEXT, margin TEXT, remark TEXT);
    INSERT INTO orders VALUES (1, 1, 'anvil', 'MARGIN', 'urgent'), (2, 2, 'BARREL', 'MARGIN', 'SLOW');
    CREATE TABLE log_a (tenant_id INT NOT NULL REFERENCES tenants, line TEXT); INSERT INTO log_a VALUES (1, 'began');
    CREATE TABLE verdicts (tenant_id INT NOT NULL REFERENCES tenants, opinion TEXT); INSERT INTO verdicts VALUES (1, 'NOTE');";
const MAP: &str = "tenant = 'tenants.id'
withhold = ['orders.margin']  # what we earn
[owners]
tenants = { column = 'id' }
colours = 'everybody'
verdicts = 'operator'
# The heart of it.
orders = { column = 'tenant_id' }
'log_*' = { column = 'tenant_id' }
";

impl Sample {
    fn of_plan(&self) -> Request {
        let mut request = self.request(Some("1"), ForeignRows::Unspecified);
        request.map.is_lenient = true;
        request
    }

    /// Counts the present schema as seen, as `plan add` does, and then changes it.
    fn migrated(&self, migration: &str) -> Self {
        let seen = newly_seen(
            &mut *self.open(),
            &self.of_plan(),
            None,
            &Progress::default(),
        );
        let map = format!("{}\n{}", self.map, seen.unwrap().to_toml());
        Self::new(format!("{}; {migration}", self.sql), map)
    }

    fn accept(&mut self) {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, &self.map).unwrap();
        let progress = Progress::default();
        let text = draft_for_plan(
            &mut *self.open(),
            self.of_plan(),
            Some(file.path()),
            &progress,
        );
        self.map = text.unwrap();
    }

    /// Returns the rows of tenant 1 as one text, and the names of what waits.
    fn delivery(&self) -> (String, String) {
        let source = self.select(&self.of_plan(), u64::MAX).unwrap();
        let waiting = waiting(&source);
        let warnings = source.subset.scope.undecided_warnings();
        assert_eq!(warnings.is_empty(), waiting.is_empty(), "{warnings:?}");

        let lines = outcome(Ok(source)).unwrap().0.into_iter().flatten();
        (lines.map(|(line, _)| line).collect(), waiting)
    }
}

fn waiting(source: &TenantSource<'_>) -> String {
    let all = source.omissions().iter();
    let open = all.filter(|one| one.kind == OmissionKind::Undecided);
    open.map(|one| &*one.name).collect::<Vec<_>>().join(" ")
}

fn new_column(table: &str, name: &str, value: &str) -> String {
    format!("ALTER TABLE {table} ADD {name} TEXT; UPDATE {table} SET {name} = '{value}'")
}

fn new_table(name: &str, value: &str) -> String {
    format!(
        "CREATE TABLE {name} (tenant_id INT NOT NULL REFERENCES tenants, body TEXT); INSERT INTO {name} VALUES (1, '{value}')"
    )
}

#[test]
fn new_data_waits_and_only_harmless_data_leaves_after_the_acceptance() {
    // A value in capitals must never leave. Each case has what waits by default, and what waits with `new = "deliver"`.
    let divided = "ALTER TABLE colours ADD tenant_id INT REFERENCES tenants; INSERT INTO colours VALUES (2, 'THEIRS', 2), (3, 'fresh', 1)";
    let by_name = divided.replace(" REFERENCES tenants", "");
    let new_key = "ALTER TABLE log_a RENAME TO old; CREATE TABLE log_a (number TEXT PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, line TEXT);
        INSERT INTO log_a SELECT 'fresh', * FROM old; DROP TABLE old";
    let replaced = format!(
        "ALTER TABLE orders DROP margin; {}",
        new_column("orders", "gain", "MARGIN")
    );
    let rotated = "ALTER TABLE orders RENAME margin TO earlier; ALTER TABLE orders ADD margin TEXT";
    let archived = "ALTER TABLE verdicts RENAME TO earlier; CREATE TABLE verdicts (tenant_id INT NOT NULL REFERENCES tenants, opinion TEXT)";
    let unknown = |name: &str| {
        format!("ALTER TABLE colours ADD {name} INT; INSERT INTO colours VALUES (2, 'THEIRS', 7)")
    };
    let swapped = "ALTER TABLE orders RENAME margin TO x; ALTER TABLE orders RENAME remark TO margin; ALTER TABLE orders RENAME x TO remark";
    let with_default = "ALTER TABLE orders ADD hook TEXT DEFAULT 'https://me:KEY@corp.test/'";
    let backup = "CREATE TABLE orders_old AS SELECT *, 'fresh' AS reason FROM orders";
    let cases = [
        (rotated.to_owned(), "orders.earlier", "orders.earlier"),
        (archived.to_owned(), "earlier", "earlier"),
        (new_column("orders", "size", "fresh"), "orders.size", ""),
        (new_column("colours", "shade", "fresh"), "colours.shade", ""),
        (
            new_column("tenants", "billing_api_key", "KEY"),
            "tenants.billing_api_key",
            "tenants.billing_api_key",
        ),
        (
            new_column("tenants", "fraud_notes", "NOTE"),
            "tenants.fraud_notes",
            "tenants.fraud_notes",
        ),
        (replaced, "orders.gain", "orders.gain"),
        (new_table("parcels", "fresh"), "parcels", ""),
        (
            new_table("fraud_notes", "NOTE"),
            "fraud_notes",
            "fraud_notes",
        ),
        (new_table("log_b", "fresh"), "log_b", ""),
        (new_table("log_fraud", "NOTE"), "log_fraud", "log_fraud"),
        (divided.to_owned(), "colours", "colours"),
        (by_name, "colours", "colours"),
        (unknown("shop_id"), "colours", "colours"),
        (unknown("created_by"), "colours", "colours"),
        (unknown("organization"), "colours", "colours"),
        (unknown("visible_to"), "colours", "colours"),
        (unknown("isPrivate"), "colours", "colours"),
        (unknown("for_account"), "colours", "colours"),
        (
            new_column("colours", "public_url", "fresh"),
            "colours.public_url",
            "",
        ),
        (unknown("allowed_tenants"), "colours", "colours"),
        (swapped.to_owned(), "orders.remark", "orders.remark"),
        (with_default.to_owned(), "orders.hook", "orders.hook"),
        (backup.to_owned(), "orders_old", "orders_old"),
        (new_key.to_owned(), "log_a", ""),
    ];

    for (migration, by_default, if_delivered) in cases {
        for (setting, expected) in [("", by_default), ("new = 'deliver'\n", if_delivered)] {
            let mut sample =
                Sample::new(SHOP.into(), format!("{setting}{MAP}")).migrated(&migration);
            let has_secret = |rows: &str| {
                ["MARGIN", "BARREL", "THEIRS", "KEY", "NOTE"]
                    .iter()
                    .any(|one| rows.contains(one))
            };

            let (rows, waiting) = sample.delivery();
            assert_eq!(waiting, expected, "{setting}{migration}");
            assert!(
                rows.contains("anvil") && !has_secret(&rows),
                "{migration}: {rows}"
            );
            assert_eq!(
                rows.contains("fresh"),
                expected.is_empty(),
                "{migration}: {rows}"
            );

            sample.accept();
            let (rows, waiting) = sample.delivery();
            assert!(
                waiting.is_empty() && !has_secret(&rows),
                "{migration}: {rows}\n{}",
                sample.map
            );
            assert_eq!(
                rows.contains("fresh"),
                migration.contains("fresh"),
                "{}",
                sample.map
            );
            assert!(sample.map.contains("# what we earn") && sample.map.contains("# The heart"));
        }
    }
}

#[test]
fn link_of_a_table_to_itself_is_no_example_for_other_tables() {
    let sql = format!(
        "{SHOP} ALTER TABLE orders ADD parent_id INT;
        CREATE TABLE pages (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, parent_id INT)"
    );
    let map = format!(
        "{MAP}pages = {{ column = 'tenant_id' }}
[links]
'orders.parent_id' = 'orders.id'
"
    );
    let mut sample = Sample::new(sql, map);
    sample.accept();
    assert_eq!(sample.map.matches("orders.id").count(), 1, "{}", sample.map);
}

#[test]
fn draft_takes_no_code_for_the_key_of_a_row() {
    let sql = "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO tenants VALUES (1, 'a'), (2, 'b'), (3, 'c');
        CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users SELECT id, id || '@staff.test' FROM tenants;
        CREATE TABLE members (tenant_id INT, user_id INT); INSERT INTO members SELECT t.id, u.id FROM tenants t, users u;
        CREATE TABLE index_status (id INTEGER PRIMARY KEY, tenant_id INT); INSERT INTO index_status SELECT id, id FROM tenants;
        CREATE TABLE tickets (tenant_id INT, status INT, priority INT, display_id INT);
        INSERT INTO tickets SELECT tenant_id, tenant_id, user_id, user_id FROM members";
    let mut sample = Sample::new(sql.into(), String::new());
    sample.accept();
    assert!(
        sample.map.contains("\"members.user_id\" = \"users.id\""),
        "{}",
        sample.map
    );
    for column in ["status", "priority", "display_id"] {
        assert!(
            !sample.map.contains(&format!("\n\"tickets.{column}\" =")),
            "{}",
            sample.map
        );
    }
}

#[test]
fn draft_asks_about_saved_searches_and_about_parts_that_all_use() {
    let sql = "CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO tenants VALUES (1, 'a'), (2, 'b');
        CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT); INSERT INTO users VALUES (1, 'ann@corp.test');
        CREATE TABLE queries (tenant_id INT REFERENCES tenants, user_id INT NOT NULL REFERENCES users, visibility INT, terms TEXT);
        INSERT INTO queries VALUES (1, 1, 0, 'HERS');
        CREATE TABLE fields (id INTEGER PRIMARY KEY, title TEXT, format TEXT);
        INSERT INTO fields (id) VALUES (1), (2), (3), (4), (5);
        CREATE TABLE fields_tenants (field_id INT NOT NULL REFERENCES fields, tenant_id INT NOT NULL REFERENCES tenants);
        INSERT INTO fields_tenants VALUES (1, 1), (2, 1), (3, 2), (4, 2);
        CREATE TABLE answers (tenant_id INT NOT NULL REFERENCES tenants, field_id INT NOT NULL REFERENCES fields, body TEXT);
        INSERT INTO answers VALUES (1, 5, 'yes'), (2, 5, 'no')";
    let mut sample = Sample::new(sql.into(), String::new());
    sample.accept();

    let (rows, _) = sample.delivery();
    assert!(
        rows.contains("yes") && !rows.contains("HERS"),
        "{}",
        sample.map
    );
    assert!(
        sample
            .map
            .contains("answers.field_id uses rows of no tenant"),
        "{}",
        sample.map
    );
}

#[test]
fn hidden_column_does_not_leave_under_the_name_of_a_dropped_one() {
    let sql = format!("{SHOP} ALTER TABLE orders ADD rank INT; ALTER TABLE orders ADD city TEXT");
    let shop = Sample::new(sql, MAP.into());
    for name in ["rank", "city"] {
        let migration =
            format!("ALTER TABLE orders DROP {name}; ALTER TABLE orders RENAME margin TO {name}");
        let (rows, waiting) = shop.migrated(&migration).delivery();
        assert!(!rows.contains("MARGIN"), "{rows}");
        assert_eq!(waiting, format!("orders.{name}"));
    }

    let (rows, waiting) = shop.migrated("ALTER TABLE orders DROP margin").delivery();
    assert!(rows.contains("urgent") && waiting.is_empty(), "{waiting}");
}

#[test]
fn table_that_is_renamed_and_extended_keeps_its_owner_and_its_hidden_columns() {
    let migration = format!(
        "ALTER TABLE orders RENAME TO sales; {}",
        new_column("sales", "size", "fresh")
    );
    let mut sample = Sample::new(SHOP.into(), MAP.into()).migrated(&migration);
    sample.accept();

    let (rows, _) = sample.delivery();
    assert!(
        rows.contains("anvil") && !rows.contains("MARGIN"),
        "{}",
        sample.map
    );
}

#[test]
fn certain_rename_keeps_its_decision() {
    let dropped_and_added = format!(
        "ALTER TABLE orders DROP remark; {}",
        new_column("orders", "verdict", "MARGIN")
    );
    for (migration, expected) in [
        ("ALTER TABLE orders RENAME margin TO gain", ""),
        ("ALTER TABLE orders RENAME item TO product", ""),
        ("ALTER TABLE orders RENAME tenant_id TO org_id", ""),
        ("ALTER TABLE orders RENAME remark TO remarks", ""),
        ("ALTER TABLE orders RENAME TO purchases", ""),
        (
            "ALTER TABLE orders RENAME remark TO fraud_remark",
            "orders.fraud_remark",
        ),
        (&dropped_and_added, "orders.verdict"),
    ] {
        let mut sample = Sample::new(SHOP.into(), MAP.into()).migrated(migration);
        let (rows, waiting) = sample.delivery();
        assert_eq!(waiting, expected, "{migration}");
        assert!(
            rows.contains("anvil") && !rows.contains("MARGIN"),
            "{migration}: {rows}"
        );

        if expected.is_empty() {
            sample.accept();
            assert_eq!(sample.delivery(), (rows, waiting), "{}", sample.map);
            assert!(sample.map.contains("# The heart"), "{}", sample.map);
        }
    }
}

#[test]
fn credential_needs_a_decision_in_a_map_that_was_written_by_hand() {
    let sql = format!("{SHOP} {}", new_column("orders", "webhook_secret", "KEY"));
    for (start, expected, has_value) in [
        ("", "orders.webhook_secret", false),
        ("new = 'deliver'\n", "orders.webhook_secret", false),
        ("not-secret = ['orders.webhook_secret']\n", "", true),
    ] {
        let sample = Sample::new(sql.clone(), format!("{start}{MAP}"));
        for sample in [&sample, &sample.migrated("")] {
            let (rows, waiting) = sample.delivery();
            assert_eq!((&*waiting, rows.contains("KEY")), (expected, has_value));
        }
    }
}

#[test]
fn misspelled_entry_of_withhold_discloses_nothing() {
    for entry in ["orders.marign", "orders.profit", "order.margin"] {
        let sample = Sample::new(SHOP.into(), MAP.replace("orders.margin", entry)).migrated("");
        let (rows, waiting) = sample.delivery();
        assert!(
            waiting.contains("orders.margin") && !rows.contains("MARGIN"),
            "{entry}: {rows}"
        );
    }

    let mut sample = Sample::new(SHOP.into(), MAP.into()).migrated("");
    sample.map = sample
        .map
        .replace("withhold = [", "withhold = ['orders.itm', ");
    assert_eq!(sample.delivery().1, "orders.item");
}

#[test]
fn random_migrations_disclose_nothing_new_on_any_way_to_select() {
    for seed in 0..part::size(24, 600) {
        let before = Application::random(seed, seed % 2 == 1).sample();
        let map = crate::map::Map::parse(&before.map, "map.toml".as_ref()).unwrap();
        let mut tables: Vec<String> = map.owners.unwrap().into_keys().collect();
        let mut random = fastrand::Rng::with_seed(seed);
        random.shuffle(&mut tables);

        let mut steps = Vec::new();
        for (number, table) in tables.iter().take(random.usize(1..5)).enumerate() {
            steps.push(match random.u8(..6) {
                0 => new_column(table, "extra", "UNSEEN"),
                1 => new_table(&format!("added{number}"), "UNSEEN"),
                2 => format!("ALTER TABLE {table} ADD holder INT REFERENCES tenants; UPDATE {table} SET holder = id % 3"),
                3 => format!("ALTER TABLE {table} RENAME mark TO marks"),
                4 if table != "tenants" => format!("ALTER TABLE {table} RENAME TO moved{number}"),
                _ => format!("ALTER TABLE {table} DROP mark; {}", new_column(table, "other", "UNSEEN")),
            });
        }
        let after = before.migrated(&steps.join("; "));
        let context = format!("seed {seed}: {}\n{}", after.sql, after.map);

        let request = after.of_plan();
        let common = Request {
            tenant: None,
            ..request.clone()
        };
        let progress = Progress::default();
        let each = "tenant_id".parse().unwrap();
        let ids = ["0", "1"].map(str::to_owned);
        let division = crate::tenant::Division::read(after.open(), common, &each, &ids, &progress);
        let division = division.expect(&context);
        let whole = outcome(after.select(&request, u64::MAX)).expect(&context).0;
        assert_eq!(
            outcome(after.select(&request, 0)).unwrap().0,
            whole,
            "{context}"
        );
        assert_eq!(
            outcome(division.select(1, &progress)).unwrap().0,
            whole,
            "{context}"
        );

        // Each mark begins with the owner of its row.
        let rows: String = whole.into_iter().flatten().map(|(line, _)| line).collect();
        for forbidden in ["UNSEEN", "'0", "'2", "'O", "'P"] {
            assert!(
                !rows.contains(forbidden),
                "{forbidden} in {rows}: {context}"
            );
        }
        assert!(!rows.is_empty(), "{context}");
    }
}

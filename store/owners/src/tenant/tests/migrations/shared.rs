//! Tests the tables for everybody whose meaning a migration changes.

use snapshot::progress::Progress;

use super::{MAP, SHOP, Sample};
use crate::{
    map::seen::{Seen, Waits},
    tenant::{newly_seen, waits},
};

impl Sample {
    /// Remembers the waits, as a round does, and then changes the database.
    fn remembered(&self, change: &str) -> Self {
        let seen = Seen {
            waiting: self.waits(),
            ..Seen::default()
        }
        .to_toml();
        let map = format!(
            "{}\n{}",
            self.map,
            &seen[seen.find("[seen.waiting]").unwrap()..]
        );
        Self::new(format!("{}; {change}", self.sql), map)
    }

    fn waits(&self) -> Waits {
        waits(
            &mut *self.open(),
            &self.of_plan(),
            None,
            &Progress::default(),
        )
        .unwrap()
    }
}

#[test]
fn shared_table_waits_if_another_table_gives_its_rows_to_tenants() {
    let link = |name: &str, columns: &str| {
        format!("CREATE TABLE {name} ({columns}); INSERT INTO colours VALUES (2, 'THEIRS')")
    };
    let keys = "tenant_id INT REFERENCES tenants, colour_id INT REFERENCES colours";
    for migration in [
        link("palettes", keys),
        link("palettes", "tenant_id INT, colour_id INT"),
        link("palettes", "order_id INT, colour_id INT, added DATETIME"),
        link("colour_rights", &format!("{keys}, role TEXT")),
        link("tenant_colours", "tenant_id INT, clr_id INT"),
        link(
            "rights",
            "tenant_id INT, resource_type TEXT, resource_id INT",
        ) + "; INSERT INTO rights VALUES (2, 'Colour', 2)",
        "ALTER TABLE tenants ADD private_colour_id INT; INSERT INTO colours VALUES (2, 'THEIRS')"
            .to_owned(),
        link(
            "rights",
            &format!("{keys}, role TEXT, UNIQUE (tenant_id, colour_id)"),
        ),
        "ALTER TABLE tenants ADD colour_id INT; CREATE UNIQUE INDEX own ON tenants (colour_id);
            INSERT INTO colours VALUES (2, 'THEIRS')"
            .to_owned(),
    ] {
        for setting in ["", "new = 'deliver'\n"] {
            let shop = Sample::new(SHOP.into(), format!("{setting}{MAP}"));
            let mut sample = shop.migrated(&migration);
            let (rows, waiting) = sample.delivery();
            assert!(waiting.contains("colours"), "{migration}: {waiting}");
            assert!(rows.contains("anvil") && !rows.contains("THEIRS"), "{rows}");

            sample.accept();
            let (rows, waiting) = sample.delivery();
            assert!(
                waiting.is_empty() && !rows.contains("THEIRS"),
                "{}",
                sample.map
            );
        }
    }
}

#[test]
fn shared_table_waits_for_a_new_type_in_a_link_that_can_give_its_rows_to_tenants() {
    let line =
        "[links]\n'shares.item_id' = { type = 'item_type', types = { Order = 'orders.id' } }\n";
    let migrated = |links: &str, kind: &str| {
        let sql = format!(
            "{SHOP} CREATE TABLE shares (tenant_id INT, item_type TEXT, item_id INT, role TEXT);
            INSERT INTO shares VALUES (1, 'Order', 1, 'reader')"
        );
        let map = format!("{MAP}shares = {{ column = 'tenant_id' }}\n{links}");
        Sample::new(sql, map).migrated(&format!(
            "INSERT INTO colours VALUES (2, 'THEIRS'); INSERT INTO shares VALUES (2, '{kind}', 2, 'owner')"
        ))
    };

    for (links, kind) in [("", "Colour"), (line, "Colour"), (line, "Shop::Hue")] {
        let mut sample = migrated(links, kind);
        let (rows, waiting) = sample.delivery();
        assert_eq!(waiting, "colours", "{links}{kind}");
        assert!(rows.contains("anvil") && !rows.contains("THEIRS"), "{rows}");

        sample.accept();
        let (rows, waiting) = sample.delivery();
        assert_eq!(waiting, "", "{}", sample.map);
        if kind == "Colour" {
            assert!(!rows.contains("THEIRS"), "{}", sample.map);
        } else {
            assert!(sample.map.contains("no table fits the type Shop::Hue"));
        }
    }

    let decided = line.replace("Order =", "Colour = 'colours.id', Order =");
    for (links, kind) in [(line, "Order"), (&*decided, "Colour"), ("", "Tenant")] {
        let (rows, waiting) = migrated(links, kind).delivery();
        assert!(
            waiting.is_empty() && rows.contains("red"),
            "{kind}: {waiting}"
        );
    }
}

#[test]
fn wait_outlasts_its_cause_and_ends_with_a_decision() {
    let sql = format!(
        "{SHOP} CREATE TABLE shares (tenant_id INT, item_type TEXT, item_id INT, role TEXT);
        CREATE TABLE shades (colour_id INT, name TEXT)"
    );
    let map = format!("{MAP}shares = {{ column = 'tenant_id' }}\nshades = 'everybody'\n");
    let shop = Sample::new(sql, map);
    let typed = "INSERT INTO shares VALUES (2, 'Colour', 2, 'owner')";
    let named = "ALTER TABLE colours ADD stufe; UPDATE colours SET stufe = 'birch' WHERE id = 2";
    let differs = "ALTER TABLE colours ADD stufe DEFAULT 0; UPDATE colours SET stufe = id - 1";
    let owned = "ALTER TABLE colours ADD tenant_id INT; UPDATE colours SET tenant_id = id";
    let joined = "CREATE TABLE palettes (tenant_id INT, colour_id INT)";
    let weaker = "UPDATE colours SET stufe = name";

    for (cause, column, change, is_private) in [
        (typed, "shares.item_id", "DELETE FROM shares", true),
        (typed, "shares.item_id", "DROP TABLE shares", true),
        (
            typed,
            "grants.item_id",
            "DELETE FROM shares; ALTER TABLE shares RENAME TO grants",
            true,
        ),
        (
            named,
            "colours.stufe",
            "UPDATE colours SET stufe = NULL",
            true,
        ),
        (
            named,
            "colours.stufe",
            "ALTER TABLE colours DROP stufe",
            true,
        ),
        (named, "colours.stufe", weaker, true),
        (
            owned,
            "colours.tenant_id",
            "ALTER TABLE colours DROP tenant_id",
            true,
        ),
        (
            owned,
            "colours.tenant_id",
            "ALTER TABLE colours DROP tenant_id; ALTER TABLE shades DROP colour_id",
            true,
        ),
        (
            owned,
            "colours.tenant_id",
            "UPDATE colours SET tenant_id = NULL WHERE id = 2",
            true,
        ),
        (joined, "palettes.colour_id", "DROP TABLE palettes", true),
        (
            differs,
            "colours.stufe",
            "UPDATE colours SET stufe = 0",
            false,
        ),
        (
            differs,
            "colours.stufe",
            "ALTER TABLE colours DROP stufe",
            false,
        ),
    ] {
        let rows =
            "INSERT INTO colours VALUES (2, 'THEIRS'); INSERT INTO shades VALUES (2, 'THEIRS')";
        let met = shop.migrated(&format!("{rows}; {cause}"));
        let mut sample = met.remembered(change);

        let (rows, waiting) = sample.delivery();
        assert!(
            waiting.contains("colours shades") && !rows.contains("THEIRS"),
            "{change}: {waiting} {rows}"
        );
        assert!(sample.waits().contains_key("colours"), "{change}");

        let line = format!("{}\n[links]\n'{column}' = 'none'", sample.map);
        let decided = Sample::new(sample.sql.clone(), line);
        assert!(decided.delivery().0.contains("THEIRS"), "{change}");
        assert!(
            decided.waits().is_empty() || change.contains("RENAME"),
            "{change}"
        );

        sample.accept();
        let (rows, waiting) = sample.delivery();
        assert_eq!(
            (&*waiting, rows.contains("THEIRS")),
            ("", !is_private),
            "{change}: {}",
            sample.map
        );
    }
}

#[test]
fn list_with_the_column_that_names_tenants_does_not_end_the_wait() {
    let mut sample = Sample::new(SHOP.into(), MAP.into())
        .migrated("ALTER TABLE colours ADD tenant_id INT")
        .remembered("INSERT INTO colours VALUES (2, 'THEIRS', 2)");

    let listed = r#"colours = ["id: INTEGER", "name: TEXT""#;
    assert!(sample.map.contains(listed));
    sample.map = sample
        .map
        .replace(listed, &format!("{listed}, 'tenant_id: INT'"));
    assert_eq!(sample.delivery().1, "colours");
}

#[test]
fn each_cause_of_a_wait_needs_its_own_decision() {
    let met = Sample::new(SHOP.into(), MAP.into()).migrated(
        "ALTER TABLE colours ADD tenant_id INT; CREATE TABLE palettes (tenant_id INT, colour_id INT)",
    );
    let mut sample = met.remembered("ALTER TABLE colours DROP tenant_id; DROP TABLE palettes");

    sample.map += "\n[links]\n'colours.tenant_id' = 'none'";
    assert_eq!(sample.delivery().1, "colours");
    sample.map += "\n'palettes.colour_id' = 'none'";
    assert_eq!(sample.delivery().1, "");
}

#[test]
fn column_that_is_filled_after_a_round_still_gives_rows_to_their_tenants() {
    let met = Sample::new(SHOP.into(), MAP.into()).migrated(
        "ALTER TABLE colours ADD tenant_id INT; INSERT INTO colours VALUES (2, 'THEIRS', NULL)",
    );
    let mut sample = met.remembered("UPDATE colours SET tenant_id = 2 WHERE id = 2; INSERT INTO colours VALUES (3, 'blue', NULL), (4, 'green', NULL)");

    sample.accept();
    let (rows, waiting) = sample.delivery();
    assert!(
        waiting.is_empty() && rows.contains("red") && !rows.contains("THEIRS"),
        "{}",
        sample.map
    );

    let mut swapped = Sample::new(SHOP.into(), MAP.into())
        .migrated(
            "ALTER TABLE colours ADD tenant_id INT; INSERT INTO colours VALUES (2, 'THEIRS', 2)",
        )
        .remembered("UPDATE colours SET tenant_id = nullif(id, 2)");
    swapped.accept();
    assert!(!swapped.delivery().0.contains("THEIRS"), "{}", swapped.map);
}

#[test]
fn table_with_too_many_private_rows_to_remember_is_withheld() {
    let mut sample = Sample::new(SHOP.into(), MAP.into())
        .migrated(
            "ALTER TABLE colours ADD tenant_id INT;
            WITH RECURSIVE n(id) AS (SELECT 2 UNION ALL SELECT id + 1 FROM n WHERE id < 10100)
            INSERT INTO colours SELECT id, 'THEIRS', 2 FROM n",
        )
        .remembered("SELECT 1");

    sample.accept();
    assert!(sample.map.contains("colours = \"operator\""));
}

#[test]
fn harmless_migration_leaves_no_wait_behind() {
    let sql = format!("{SHOP} INSERT INTO colours VALUES (2, 'blue')");
    let shop = Sample::new(sql, MAP.into());
    for migration in [
        "SELECT 1",
        "ALTER TABLE colours RENAME name TO colour_name",
        "ALTER TABLE colours ADD matt DEFAULT 0",
        "ALTER TABLE orders ADD colour_id INT REFERENCES colours",
    ] {
        assert_eq!(
            shop.migrated(migration).waits(),
            Waits::new(),
            "{migration}"
        );
    }
}

#[test]
fn shared_table_waits_with_its_children_for_a_new_column_that_has_values() {
    let sql = format!(
        "{SHOP} INSERT INTO colours VALUES (2, 'blue'), (3, 'green');
        CREATE TABLE shades (colour_id INT REFERENCES colours, name TEXT); INSERT INTO shades VALUES (3, 'olive')"
    );
    for setting in [
        "",
        "new = 'deliver'
",
    ] {
        let shop = Sample::new(
            sql.clone(),
            format!(
                "{setting}{MAP}shades = 'everybody'
"
            ),
        );
        for (change, names_tenant) in [
            ("DEFAULT 0; UPDATE colours SET stufe = id = 3", false),
            ("; UPDATE colours SET stufe = upper(name)", false),
            ("; UPDATE colours SET stufe = 'birch' WHERE id = 3", true),
            ("; UPDATE colours SET stufe = 2 WHERE id = 3", true),
            ("; UPDATE colours SET stufe = 'birch'", true),
            (r#"; UPDATE colours SET stufe = '{"for": ["Birch"]}'"#, true),
            ("; UPDATE colours SET stufe = '[2]' WHERE id = 3", true),
            ("DEFAULT 2", false),
        ] {
            let mut sample = shop.migrated(&format!("ALTER TABLE colours ADD stufe {change}"));
            let (rows, waiting) = sample.delivery();
            assert!(
                waiting.contains("colours") && waiting.contains("shades"),
                "{change}: {waiting}"
            );
            assert!(rows.contains("anvil") && !rows.contains("green") && !rows.contains("olive"));

            sample.accept();
            let (rows, waiting) = sample.delivery();
            assert_eq!(
                (&*waiting, rows.contains("olive")),
                ("", !names_tenant),
                "{change}: {}",
                sample.map
            );
        }

        for default in ["", "DEFAULT 1", "; UPDATE colours SET stufe = 'matt'"] {
            let sample = shop.migrated(&format!("ALTER TABLE colours ADD stufe {default}"));
            let (rows, _) = sample.delivery();
            assert!(rows.contains("green") && rows.contains("olive"), "{rows}");
        }
    }
}

#[test]
fn shared_table_stays_shared_if_rows_only_use_it_or_its_link_is_decided() {
    let shop = Sample::new(SHOP.into(), MAP.into());
    for migration in [
        "ALTER TABLE orders ADD colour_id INT REFERENCES colours",
        "CREATE TABLE parcels (tenant_id INT REFERENCES tenants, colour_id INT REFERENCES colours, body TEXT)",
        "CREATE TABLE lines (order_id INT REFERENCES orders, colour_id INT REFERENCES colours, price INT, PRIMARY KEY (order_id, colour_id))",
        "ALTER TABLE colours ADD updated_by INT REFERENCES tenants",
        "CREATE TABLE makers (id INTEGER PRIMARY KEY); ALTER TABLE colours ADD maker_id INT REFERENCES makers",
        "CREATE TABLE favourites (tenant_id INT REFERENCES tenants, colour_id INT REFERENCES colours)",
        "CREATE TABLE moods (id INTEGER PRIMARY KEY, name TEXT);
            CREATE TABLE colour_moods (colour_id INT REFERENCES colours, mood_id INT REFERENCES moods)",
    ] {
        let (rows, waiting) = shop.migrated(migration).delivery();
        assert!(rows.contains("red") && waiting.split(' ').all(|name| name != "colours"), "{migration}: {waiting}");
    }

    let mut sample = shop.migrated("CREATE TABLE palettes (tenant_id INT, colour_id INT)");
    let with_line = "palettes = { column = 'tenant_id' }\ncolours = ";
    sample.map = sample.map.replacen("colours = ", with_line, 1);
    let seen = newly_seen(
        &mut *sample.open(),
        &sample.of_plan(),
        None,
        &Progress::default(),
    );
    assert_eq!(seen.unwrap().tables["palettes"], ["tenant_id: INT"]);
    assert!(!sample.delivery().0.contains("red"));

    sample.map += "\n[links]\n'palettes.colour_id' = 'colors.id'";
    assert!(!sample.delivery().0.contains("red"));
    sample.map = sample.map.replace("colors.id", "colours.id");
    assert!(sample.delivery().0.contains("red"));
}

#[test]
fn no_row_of_a_divided_table_or_of_its_children_leaves_however_it_was_shared() {
    let sql = format!(
        "{SHOP} CREATE TABLE forms (id INTEGER PRIMARY KEY, legacy INT, name TEXT); INSERT INTO forms VALUES (1, NULL, 'plain');
        CREATE TABLE drafts (form_id INT NOT NULL REFERENCES forms, body TEXT);
        CREATE TABLE grants (form_id INT REFERENCES forms)"
    );
    let rows = "INSERT INTO forms (id, name) VALUES (2, 'THEIRS'); INSERT INTO drafts VALUES (2, 'THEIRS')";
    let map = format!("{MAP}grants = 'operator'\n");
    for map in [
        format!("{map}forms = 'everybody'\ndrafts = 'everybody'\n"),
        format!("shared = ['forms', 'dr*']\n{map}"),
    ] {
        for migration in [
            "ALTER TABLE forms ADD tenant_id INT; UPDATE forms SET tenant_id = id",
            "ALTER TABLE forms ADD tenant_id INT; UPDATE forms SET tenant_id = 2 WHERE id = 2;
                CREATE TABLE drawings (form_id INT REFERENCES forms, body TEXT); INSERT INTO drawings VALUES (2, 'THEIRS')",
            "ALTER TABLE forms RENAME legacy TO tenant_id; UPDATE forms SET tenant_id = id",
            "ALTER TABLE grants ADD tenant_id INT; INSERT INTO grants VALUES (2, 2)",
            "CREATE TABLE uses (tenant_id INT, form_id INT NOT NULL REFERENCES forms); INSERT INTO uses VALUES (1, 1), (2, 2)",
        ] {
            let mut sample =
                Sample::new(sql.clone(), map.clone()).migrated(&format!("{rows}; {migration}"));
            let (rows, waiting) = sample.delivery();
            assert!(
                waiting.contains("drafts") && !rows.contains("THEIRS"),
                "{migration}: {waiting} {rows}"
            );

            sample.accept();
            let (rows, waiting) = sample.delivery();
            assert!(
                waiting.is_empty() && rows.contains("anvil") && !rows.contains("THEIRS"),
                "{}",
                sample.map
            );
        }
    }

    let mut sample = Sample::new(sql.clone(), format!("shared = ['forms', 'drafts']\n{map}"))
        .migrated("ALTER TABLE forms ADD tenant_id INT; INSERT INTO drafts VALUES (1, 'common')");
    sample.accept();
    let (delivered, _) = sample.delivery();
    assert!(
        delivered.contains("plain") && delivered.contains("common"),
        "{}",
        sample.map
    );

    // The operator gives the parent to the tenants, and forgets the child.
    let before = Sample::new(
        sql,
        format!("{map}forms = 'everybody'\ndrafts = 'everybody'\n"),
    );
    let mut sample = before.migrated(&format!(
        "{rows}; ALTER TABLE forms ADD tenant_id INT; UPDATE forms SET tenant_id = id"
    ));
    sample.map = sample
        .map
        .replace("forms = 'everybody'", "forms = { column = 'tenant_id' }");
    let (rows, waiting) = sample.delivery();
    assert_eq!((&*waiting, rows.contains("THEIRS")), ("drafts", false));
}

#[test]
fn column_that_the_map_calls_no_link_keeps_its_table_shared() {
    let map = format!("{MAP}[links]\n'colours.added_by' = 'none'\n");
    let sample = Sample::new(SHOP.into(), map)
        .migrated("ALTER TABLE colours ADD added_by INT REFERENCES tenants");
    let (rows, waiting) = sample.delivery();
    assert_eq!(
        (&*waiting, rows.contains("red")),
        ("colours.added_by", true)
    );
}

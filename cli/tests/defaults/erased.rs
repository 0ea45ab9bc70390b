//! Erased means erased.

use std::fs;

use super::App;

const USERS: &str = "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, name TEXT, photo TEXT);
    INSERT INTO users VALUES (7, 'alice@example.org', 'Alice Old', 'a.jpg'), (8, 'bob@example.org', 'Bob', 'b.jpg');
    CREATE TABLE notes (id INTEGER PRIMARY KEY, user_id INT NOT NULL REFERENCES users, body TEXT);
    INSERT INTO notes VALUES (1, 7, 'alicesecret is pregnant'), (2, 8, 'hello world');";
const ERASE: &str = "subject erase users.id=7 --yes";

fn mapped(more: &str, options: &str) -> App {
    let app = App::new(&format!("{USERS} {more}"));
    app.ok(format!("subject map sqlite:app.db {options}").trim());
    app
}

#[test]
fn others_keep_their_rowids() {
    let app = mapped(
        "CREATE TABLE docs (user_id INT NOT NULL REFERENCES users, title TEXT); INSERT INTO docs VALUES (7, 'hers'), (8, 'his');",
        "",
    );
    let schema = app.sql(".schema");
    app.ok(ERASE);
    assert_eq!(app.sql("SELECT rowid, title FROM docs"), "2|his");
    assert_eq!(app.sql(".schema"), schema);
}

#[test]
fn a_restore_names_and_leaves_out_rows_in_doubt() {
    let app = mapped("", "");
    app.ok("export sqlite:app.db");
    app.sql(
        "UPDATE users SET email = 'new@example.org', name = 'Alice New', photo = NULL WHERE id = 7",
    );
    app.ok(ERASE);
    for option in [" --dry-run", ""] {
        app.run(&format!("import latest --into sqlite:back.db{option}"))
            .exited(4, "1 (id=7)");
    }
    assert_eq!(
        app.query("back.db", "SELECT id FROM users; SELECT id FROM notes"),
        "8\n2"
    );
}

#[test]
fn files_that_only_erased_rows_name_stay_out_of_all_restores() {
    let app = mapped(
        "UPDATE users SET photo = 'same.jpg' WHERE id = 8; INSERT INTO users VALUES (9, 'cy@example.org', 'Cy', 'same.jpg');",
        "",
    );
    for path in ["7/scan.pdf", "8/scan.pdf", "a.jpg", "same.jpg"] {
        app.0.write(&format!("up/{path}"), path);
    }
    let alone = app.ok("export up");
    app.ok("export sqlite:app.db up");
    // The application replaces her photo after the snapshot.
    fs::rename(app.0.path("up/a.jpg"), app.0.path("up/new.jpg")).expect("renames");
    app.sql("UPDATE users SET photo = 'new.jpg' WHERE id = 7");
    for id in [7, 9] {
        app.ok(&format!("subject erase users.id={id} --files up/{{users.id}}/** --files up/{{users.photo}} --yes"));
    }

    app.run("import latest --into back")
        .exited(0, "leave out 2 files");
    assert_eq!(app.files("back/up"), ["8/scan.pdf", "same.jpg"]);
    assert!(!app.0.path("back/up/7").exists());
    app.ok("import latest --source up --into part");
    assert_eq!(app.files("part"), ["8/scan.pdf", "same.jpg"]);
    assert_eq!(app.ok("dump latest up/8/scan.pdf"), "8/scan.pdf");
    app.run("dump latest up/7/scan.pdf").failed(1, "scan.pdf");
    for line in ["ls latest", "find scan.pdf"] {
        let names = app.run(line).stdout;
        assert!(
            names.contains("8/scan.pdf") && !names.contains("7/scan.pdf"),
            "{names}"
        );
        assert!(
            app.ok(&format!("{line} --ignore-erasures"))
                .contains("7/scan.pdf")
        );
    }
    app.ok("drill latest");
    let copy = app.ok(&format!("recipients add latest {}", app.stranger("other")));
    app.ok(&format!("verify {copy}"));
    app.ok(&format!("import {copy} --into copy --ignore-erasures"));
    assert_eq!(app.files("copy/up"), ["8/scan.pdf", "same.jpg"]);
    app.run(&format!("import {alone} --into alone"))
        .exited(4, "up/7");
    assert!(!app.0.path("alone/7").exists());
}

#[test]
fn a_folder_that_an_erasure_empties_goes_unless_its_pattern_begins_there() {
    let app = mapped(
        "UPDATE users SET photo = '2026/' || name || '/cv/' || photo;",
        "",
    );
    for path in ["Alice Old/cv/a.jpg", "Bob/cv/b.jpg"] {
        app.0.write(&format!("up/photos/2026/{path}"), path);
    }
    app.ok("export sqlite:app.db up");

    for (id, gone, kept) in [(7, "2026/Alice Old", "2026/Bob/cv"), (8, "2026", "")] {
        app.ok(&format!(
            "subject erase users.id={id} --files up/photos/{{users.photo}} --yes"
        ));
        app.ok(&format!("import latest --into back{id}"));
        for root in ["up/photos".to_owned(), format!("back{id}/up/photos")] {
            let root = app.0.path(&root);
            assert!(!root.join(gone).exists() && root.join(kept).is_dir());
        }
        assert!(!app.ok("ls latest").contains("Alice"));
    }
}

#[test]
fn the_export_of_a_person_has_generated_columns_but_no_secret_in_them() {
    let app = mapped(
        "ALTER TABLE users ADD password TEXT DEFAULT 'hunter2'; ALTER TABLE users ADD hint TEXT AS (substr(password, 1, 6));
        ALTER TABLE notes ADD size INT AS (length(body));",
        "",
    );
    let folder = app.ok("--quiet subject export alice@example.org");
    let table = |name| app.0.read(&format!("{folder}/app/{name}.csv"));
    assert!(table("notes").contains("body,size") && table("notes").contains("pregnant,23"));
    assert!(table("users").contains("Alice") && !table("users").contains("hunter"));
}

#[test]
fn a_polymorphic_key_needs_its_type_to_lead_to_persons() {
    let app = App::new(&format!(
        "{USERS} CREATE TABLE extras (id INTEGER PRIMARY KEY, item_type TEXT, item_id INT, body TEXT);
        INSERT INTO notes VALUES (7, 8, 'his'); INSERT INTO extras VALUES (1, 'Principal', 7, 'hers'), (2, 'Note', 7, 'his');"
    ));
    let map = "subject map sqlite:app.db --reference extras.item_id=users.id";
    app.sql("INSERT INTO extras VALUES (3, 'Gadget', 7, 'its')");
    app.run(map).failed(2, "no single type");

    app.sql("DELETE FROM extras WHERE id = 3");
    app.ok(map);
    app.ok(ERASE);
    assert_eq!(app.sql("SELECT body FROM extras"), "his");
}

#[test]
fn a_key_beside_any_column_that_names_tables_needs_a_decision() {
    for (kind, key) in [("kind", "ref"), ("target_table", "target_id")] {
        let app = App::new(&format!(
            "{USERS} CREATE TABLE flags (id INTEGER PRIMARY KEY, {kind} TEXT, {key} INT);
            INSERT INTO flags VALUES (1, 'User', 7), (2, 'Note', 7);"
        ));
        let map = format!("subject map sqlite:app.db --reference flags.{key}=users.id");
        app.run(&map)
            .failed(2, &format!("when = {{ {kind} = \"User\" }}"));

        app.sql(&format!("UPDATE flags SET {kind} = 'spam'"));
        app.ok(&map);
    }
}

#[test]
fn the_uploads_in_the_map_of_the_home_are_erased() {
    let app = App::new(USERS);
    let map = app.ok("--quiet subject map sqlite:app.db");
    let pattern = app.0.path("up/{users.photo}");
    app.0.write(
        &map,
        format!("uploads = ['{}']\n{}", pattern.display(), app.0.read(&map)),
    );
    app.0.write("up/a.jpg", "hers");
    app.0.write("up/b.jpg", "his");
    app.ok(ERASE);
    assert_eq!(app.files("up"), ["b.jpg"]);
}

#[test]
fn search_indexes_lose_her_words_in_the_source_and_in_restores() {
    let triggers = "CREATE TRIGGER gone AFTER DELETE ON notes BEGIN DELETE FROM search WHERE rowid = old.id; END;";
    for (index, triggers) in [
        ("fts5(body)", triggers),
        ("fts5(body)", ""),
        ("fts4(body)", ""),
        ("fts5(body, content = notes, content_rowid = id)", ""),
    ] {
        let sql = format!(
            "CREATE VIRTUAL TABLE search USING {index}; INSERT INTO search (rowid, body) SELECT id, body FROM notes; {triggers}"
        );
        let app = mapped(&sql, "--not-personal search");
        app.ok("export sqlite:app.db");
        app.ok(ERASE);
        app.ok("import latest --into sqlite:back.db");
        for file in ["app.db", "back.db"] {
            let bytes = fs::read(app.0.path(file)).expect("reads");
            assert!(
                !String::from_utf8_lossy(&bytes).contains("alicesecret"),
                "{index} in {file}"
            );
            let found = "SELECT rowid FROM search WHERE search MATCH 'pregnant OR hello'";
            assert_eq!(app.query(file, found), "2", "{index} in {file}");
        }
        app.ok("drill latest");
    }
}

#[test]
fn a_recovery_from_a_holder_knows_the_erasures() {
    let app = mapped("", "");
    fs::create_dir(app.0.path("disk")).expect("creates");
    app.ok("copy add disk ./disk");
    let cid = app.ok("export sqlite:app.db");
    app.ok(&format!("copy {cid} --to disk"));
    app.ok(ERASE);
    let key = app.0.home().join("identity.txt");
    app.ok(&format!(
        "--home new recover {cid} --from ./disk -i {} --into sqlite:back.db",
        key.display()
    ));
    assert_eq!(app.query("back.db", "SELECT id FROM users"), "8");

    // A home that has gone back gets them from its holder, and does not overwrite them.
    fs::remove_file(app.0.home().join("subjects/erasures.txt")).expect("removes");
    app.ok(&format!("copy {cid} --to disk"));
    assert_eq!(app.ok("subject erasures"), "erasures: 1");

    let from = format!("recover --from ./disk -i {}", key.display());
    app.ok(&format!("--home second {from} --new-home --name disk"));
    assert_eq!(app.ok("--home second subject erasures"), "erasures: 1");
    app.ok("--home second subject map sqlite:app.db");
    app.ok("--home second subject erase bob@example.org --yes");
    app.run(&format!("--home third {from} --into sqlite:last.db"))
        .exited(4, "no home of yours");
    assert_eq!(app.query("last.db", "SELECT count(*) FROM users"), "0");
}

#[test]
fn a_car_file_has_only_the_erasures_of_its_rows() {
    let app = mapped("", "");
    let (key, own) = (app.stranger("other"), app.0.home().join("recipients.txt"));
    let cid = app.ok(&format!(
        "export sqlite:app.db --to {key} --to {}",
        own.display()
    ));
    app.sql("INSERT INTO users VALUES (9, 'cy@example.org', 'Cy', NULL)");
    app.ok(ERASE);
    app.ok("subject erase cy@example.org --yes");
    app.ok(&format!("car export {cid} old.car"));
    let file = fs::read(app.0.path("old.car")).expect("reads");
    assert_eq!(
        String::from_utf8_lossy(&file).matches("\nerasure ").count(),
        1
    );
    app.ok("--home other import old.car --into sqlite:back.db");
    assert_eq!(app.query("back.db", "SELECT id FROM users"), "8");
    app.ok("--home other verify old.car");
    app.run("--home other car import old.car")
        .exited(0, "--erasures old.car");
    let rows = app.ok(&format!("--home other dump {cid} users --erasures old.car"));
    assert!(rows.contains("bob@") && !rows.contains("alice@"), "{rows}");
}

#[test]
fn the_last_owner_goes_only_with_consent() {
    let app = App::new(
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1);
        CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT, role TEXT);
        INSERT INTO users VALUES (7, 1, 'alice@example.org', 'owner'), (8, 1, 'bob@example.org', 'member');",
    );
    app.ok("subject map sqlite:app.db");
    for option in ["--dry-run", "--yes"] {
        app.run(&format!("subject erase users.id=7 {option}"))
            .exited(1, "--allow-ownerless");
    }
    assert_eq!(app.sql("SELECT count(*) FROM users"), "2");
    app.ok(&format!("{ERASE} --allow-ownerless"));
    assert_eq!(app.sql("SELECT id FROM users"), "8");
}

#[test]
fn an_index_that_nothing_can_purge_keeps_the_request_open() {
    let index = "CREATE VIRTUAL TABLE search USING fts5(body, content = ''); INSERT INTO search (rowid, body) SELECT id, body FROM notes";
    let app = mapped(index, "--not-personal search");
    app.ok("export sqlite:app.db");
    app.run(ERASE).exited(4, "index search has no content");
    app.run("import latest --into sqlite:back.db")
        .exited(4, "index search is empty");
    assert_eq!(
        app.query(
            "back.db",
            "INSERT INTO search VALUES ('new'); SELECT count(*) FROM search('pregnant OR new')"
        ),
        "1"
    );
}

#[test]
fn an_erasure_follows_the_files_of_a_plan_into_its_deliveries() {
    let app = App::new(
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY, logo TEXT); INSERT INTO tenants VALUES (1, 'logo.png');
        CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT, photo TEXT, cv TEXT);
        INSERT INTO users VALUES (7, 1, 'alice@example.org', 'a.jpg', 'a.pdf'), (8, 1, 'bob@example.org', 'b.jpg', NULL);",
    );
    for path in ["photos/a.jpg", "photos/b.jpg", "a.pdf"] {
        app.0.write(&format!("media/{path}"), path);
    }
    app.ok(&format!(
        "tenant add acme --id 1 --to {} --tenants tenants",
        app.stranger("node")
    ));
    app.ok("plan add nightly sqlite:app.db --each-tenant tenants.id --tenants tenants --files media/photos/{users.photo} --files media/{users.cv}");
    app.ok("run nightly");
    app.ok("subject map sqlite:app.db");
    app.ok(ERASE);
    assert_eq!(app.files("media"), ["photos/b.jpg"]);
    app.ok("--home tenants/acme car export latest old.car");
    app.ok("--home node import old.car --into back");
    assert_eq!(app.files("back/media"), ["photos/b.jpg"]);
}

#[test]
fn files_that_only_the_erasure_names_leave_the_deliveries_of_her_tenant() {
    let app = App::new(
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1);
        CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT NOT NULL REFERENCES tenants, email TEXT);
        INSERT INTO users VALUES (7, 1, 'alice@example.org'), (8, 1, 'bob@example.org');",
    );
    for path in ["1/7/a.jpg", "1/8/b.jpg"] {
        app.0.write(&format!("media/{path}"), path);
    }
    let key = app.stranger("node");
    app.ok(&format!(
        "tenant add acme --id 1 --to {key} --tenants tenants"
    ));
    app.ok("plan add nightly sqlite:app.db --each-tenant tenants.id --tenants tenants --files media/{id}/**");
    app.ok("run nightly");
    app.ok("subject map sqlite:app.db");
    app.ok(&format!(
        "{ERASE} --files media/{{users.tenant_id}}/{{users.id}}/**"
    ));
    app.ok("--home tenants/acme car export latest old.car");
    app.ok("--home node import old.car --into back");
    assert_eq!(app.files("back/media"), ["1/8/b.jpg"]);
}

#[test]
fn link_to_an_erased_file_migrates_beside_other_kinds_and_is_not_handed_on() {
    let app = mapped("", "");
    app.0.write("up/7/scan.pdf", "hers");
    app.0.write("up/8/scan.pdf", "his");
    let sparse = fs::File::create(app.0.path("up/7/sparse")).expect("creates");
    sparse.set_len(1 << 20).expect("grows");
    fs::hard_link(app.0.path("up/7/sparse"), app.0.path("up/8/sparse")).expect("links");
    std::os::unix::fs::symlink("scan.pdf", app.0.path("up/8/newest")).expect("links");
    app.ok("export sqlite:app.db up");
    app.ok("subject erase users.id=7 --files up/{users.id}/** --yes");

    app.ok("migrate latest --into moved");
    assert!(!app.0.path("moved/up/7").exists());
    app.ok("copy add disk ./disk");
    app.ok("copy latest --to disk");
    app.ok("drill latest");
    let recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
    app.run(&format!("recipients add latest {recipient}"))
        .exited(1, "hard link");
}

#[test]
fn hard_links_get_the_content_of_an_erased_file() {
    let app = mapped("", "");
    app.0.write("up/7/terms.pdf", "terms");
    app.0.write("up/7/scan.pdf", "hers");
    app.0.write("up/8/scan.pdf", "his");
    for link in ["up/8/terms.pdf", "up/8/twin.pdf"] {
        fs::hard_link(app.0.path("up/7/terms.pdf"), app.0.path(link)).expect("links");
    }
    app.ok("export sqlite:app.db up");
    app.ok("subject erase users.id=7 --files up/{users.id}/** --yes");
    let read = |path: &str| fs::read_to_string(app.0.path(path)).expect("reads");

    app.ok("import latest --into back");
    assert_eq!(
        app.files("back/up"),
        ["8/scan.pdf", "8/terms.pdf", "8/twin.pdf"]
    );
    assert_eq!(
        read("back/up/8/terms.pdf") + &read("back/up/8/twin.pdf"),
        "termsterms"
    );
    assert!(!app.0.path("back/up/7").exists());
    assert!(!app.ok("ls latest").contains("up/7"));

    app.ok("migrate latest --into moved");
    assert_eq!(app.files("moved/up"), app.files("back/up"));

    app.ok("import latest --path up/8/twin.pdf --into part");
    assert_eq!(app.files("part"), ["8/twin.pdf"]);
    assert_eq!(read("part/8/twin.pdf"), "terms");
    app.ok("import latest --path up/8/terms.pdf --into part --merge");
    assert_eq!(app.ok("dump latest up/8/twin.pdf"), "terms");
    app.run("dump latest up/7/terms.pdf")
        .exited(1, "up/7/terms.pdf");

    app.ok("import latest --path up/7 --path up/8/scan.pdf --into hers");
    assert_eq!(app.files("hers"), ["8/scan.pdf"]);
}

#[test]
fn holder_that_missed_an_erasure_fails_status_until_it_has_it() {
    let app = mapped("", "");
    app.ok("copy add disk ./disk");
    let root = app.ok("export sqlite:app.db");
    app.ok(&format!("copy {root} --to disk"));
    let unplug = |from, to| fs::rename(app.0.path(from), app.0.path(to)).expect("renames");
    unplug("disk", "away");
    app.run("subject erase users.id=7 --yes")
        .exited(4, "copy test disk");
    unplug("away", "disk");

    app.run("status").exited(1, "disk lacks erasures");
    app.ok("copy test");
    app.ok("status");
    let dump = "--home nobody dump latest users --format csv --from ./disk -i home/identity.txt";
    assert!(!app.ok(dump).contains("alice"));

    app.ok("copy add empty ./empty");
    app.ok("status");
    app.ok("--home heir recover --new-home --from ./disk -i home/identity.txt");
    app.ok("--home heir status");
}

#[test]
fn new_key_opens_the_copies_and_the_erasures() {
    let app = mapped("", "");
    app.ok("copy add disk ./disk");
    app.ok("plan add nightly sqlite:app.db --copy-to disk");
    app.ok("run nightly");
    app.ok("subject erase users.id=7 --yes");
    app.ok("run nightly --accept-smaller");

    let old = app.0.read("home/recipients.txt");
    let old = old.lines().last().expect("a key");
    let new = app.stranger("new");
    app.0.write("home/recipients.txt", &new);
    app.ok(&format!("recipients add --all {new}"));
    app.ok(&format!(
        "recipients remove --all {old} -i new/identity.txt"
    ));

    let listed = app.ok("--home new list --from ./disk");
    assert_eq!(listed.lines().count(), 2, "{listed}");
    for root in app.0.snapshot_cids() {
        let rows = app.ok(&format!(
            "--home new dump {root} users --format csv --from ./disk"
        ));
        assert!(rows.contains("bob") && !rows.contains("alice"), "{rows}");
    }
}

//! Erasures apply to a JSON file and to a folder of plain files that are older than they are.

use super::{Engine, Shop, has_canary};

fn erased_person_does_not_come_back(engine: Engine) {
    let shop = Shop::new(engine);
    let old = shop.ok("export DB");
    shop.ok("export DB --format json --output old.json");
    shop.ok(&format!("import {old} --into plain --format csv"));
    assert!(has_canary(shop.sandbox.read("old.json")));
    shop.ok("subject erase canary@example.org --yes");
    shop.ok(&format!("export --from {old} --output from.json"));
    assert!(!has_canary(shop.sandbox.read("from.json")));
    for input in ["old.json", "plain", "from.json"] {
        let target = shop.new_target(input);
        shop.ok(&format!(
            "import --input {input} --into {target} --trust-snapshot"
        ));
        assert_eq!(shop.rows_in(&target), shop.rows(), "{input}");
    }
    // Somebody who registers again after the erasure stays.
    shop.sql("UPDATE users SET email = 'canary@example.org' WHERE id = 8");
    shop.ok("export DB --output new.json");
    let target = shop.new_target("new");
    shop.ok(&format!("import --input new.json --into {target}"));
    assert_eq!(shop.rows_in(&target), shop.rows());
    assert_eq!(
        shop.sandbox.path("tmp").read_dir().expect("reads").count(),
        0
    );
}

#[test]
fn erased_person_does_not_come_back_into_sqlite() {
    erased_person_does_not_come_back(Engine::Sqlite);
}

#[test]
fn erased_person_does_not_come_back_into_postgres() {
    erased_person_does_not_come_back(Engine::Postgres);
}

//! The files of tenants in a bucket.

use souverain_tests::program::noise;

use super::Lab;

const DATABASE: &str = "
    CREATE TABLE tenants (id INTEGER PRIMARY KEY);
    CREATE TABLE docs (id INTEGER PRIMARY KEY, tenant_id INT REFERENCES tenants, path TEXT);
    INSERT INTO tenants VALUES (1), (10);
    INSERT INTO docs VALUES (1, 1, 'one'), (2, 10, 'ten'), (3, 1, 'folder'), (4, 1, '../up/10/a');";
const SIZE: usize = 20_000;

fn with_files(bucket: &'static str) -> Lab {
    let lab = Lab::new(bucket);
    lab.home.sqlite("saas.db", DATABASE);
    let keys = "up/1/a up/1/d/b up/10/a docs/one docs/ten docs/folder/x";
    for (seed, key) in (0..).zip(keys.split(' ')) {
        lab.put(key, noise(seed, SIZE));
    }
    lab
}

#[test]
fn patterns_select_only_the_objects_of_the_tenant() {
    let lab = with_files("files-tenant");
    let export = "export sqlite:saas.db --tenant tenants.id=1";
    let command = format!("{export} --files @/up/{{id}}/** --files @/docs/{{docs.path}}");
    let exported = lab.run(&command).incomplete();
    exported.assert_stderr_has("not files in s3://files-tenant/docs: 2");
    let mut fetched = lab.fetched();
    fetched.sort();
    assert_eq!(fetched, ["docs/one", "up/1/a", "up/1/d/b"]);
    let files = lab.restored("back");
    // The fourth file is the database.
    assert_eq!(files.len(), 4, "{:?}", files.keys());
    assert!(files["up/1/d/b"] == noise(1, SIZE) && files.contains_key("docs/one"));

    lab.run(&format!("{export} --files @/up/{{id}}*"))
        .failed(2, "also to a tenant with the id \"10\"");
    lab.ok(&format!("{export} @ --files up/{{id}}/a"));
    let files = lab.restored("relative");
    assert_eq!(files.len(), 2);
    assert!(files["files-tenant/up/1/a"] == noise(0, SIZE));
}

#[test]
fn plan_delivers_the_objects_of_each_tenant_and_reads_them_once() {
    let lab = with_files("files-plan");
    std::fs::create_dir(lab.home.path("tenants")).expect("creates");
    for id in ["1", "10"] {
        let add = format!("tenant add t{id} --id {id} --tenants tenants --to");
        let recipients = lab.home.home().join("recipients.txt");
        let words = add.split(' ').chain(recipients.to_str());
        lab.home.ok(&Vec::from_iter(words));
    }
    let each = "--each-tenant tenants.id --tenants tenants --files @/up/{id}/**";
    lab.ok(&format!("plan add nightly sqlite:saas.db {each}"));
    lab.home.ok(&["run", "nightly"]);
    assert_eq!(lab.fetched().len(), 3);
    lab.put("up/1/a", "new");
    lab.home.ok(&["run", "nightly"]);
    assert_eq!(lab.fetched(), ["up/1/a"]);

    let identity = lab.home.home().join("identity.txt");
    let in_home = |name: &str, command: &str| {
        let home = format!("tenants/{name}");
        let words = ["--home", &home].into_iter().chain(command.split(' '));
        lab.home.ok(&Vec::from_iter(
            words.chain(["-i"]).chain(identity.to_str()),
        ))
    };
    let restored = |name: &str| {
        in_home(name, &format!("import latest --source up --into {name}"));
        Vec::from_iter(lab.files(name))
    };
    let file = |path: &str, seed| (path.to_owned(), noise(seed, SIZE));
    assert!(restored("t1") == [("1/a".into(), "new".into()), file("1/d/b", 1)]);
    assert!(restored("t10") == [file("10/a", 2)]);
    // This compares the content hash of the reused entries.
    in_home("t1", "migrate latest --source up --into compared");

    lab.ok(&format!("plan add live sqlite:saas.db {each} --every 1min"));
    lab.home.ok(&["run", "live"]);
    lab.put("up/1/a", "NEW");
    let round = lab.home.ok(&["run", "live"]);
    assert!(round.contains("t1 ") && !round.contains("t10 "), "{round}");
}

//! A folder gets only changes, and loses only the files that the live copy has made.

use std::{
    fs,
    os::unix::fs::{MetadataExt, symlink},
    thread,
    time::{Duration, Instant},
};

use delivery::live_copy::inventory::{Inventory, InventoryKey};
use snapshot::home::Home;
use souverain_tests::program::{Random, of_type, tree};

use super::{NOTES, following, run};

const UPLOADS: &str = "copy/nightly/uploads";

#[test]
fn only_changed_files_are_written_and_foreign_ones_stay() {
    let (service, acme) = following("--into copy", |service| {
        let operator = &service.operator;
        for name in ["../../evil".to_owned(), "ü".repeat(200)] {
            service.migrate(&format!(
                "CREATE TABLE \"{name}\" (tenant_id INT REFERENCES tenants)"
            ));
        }
        for name in ["old/gone", "was-file", "was-directory/file", "new\nline"] {
            operator.write(&format!("uploads/1/{name}"), name);
        }
    });
    let upload = |name: &str| format!("{UPLOADS}/1/{name}");
    assert_eq!(
        tree(&acme.path(&upload(""))),
        tree(&service.operator.path("uploads/1"))
    );
    assert_eq!(tree(&acme.path("copy/nightly/app")).len(), 4);
    assert_eq!(
        acme.path("copy").metadata().expect("exists").mode() & 0o77,
        0
    );

    acme.write(&upload("old/mine"), "mine");
    acme.write("outside/file", "mine");
    symlink(acme.path("outside"), acme.path(&upload("linked"))).expect("links");
    let source = service.operator.path("uploads/1");
    fs::remove_file(source.join("old/gone")).expect("deletes");
    fs::remove_file(source.join("was-file")).expect("deletes");
    fs::remove_dir_all(source.join("was-directory")).expect("deletes");
    for name in ["was-file/file", "was-directory", "linked/file"] {
        service.operator.write(&format!("uploads/1/{name}"), "new");
    }
    service.add_note("awl");
    service.deliver();
    let before = tree(&acme.path("copy"));
    run(&acme, "sync").exited(1, "in the way");
    assert_eq!(tree(&acme.path("copy")), before);

    fs::remove_file(acme.path(&upload("linked"))).expect("deletes");
    let inodes = || {
        [
            upload("scan.bin").as_str(),
            "copy/nightly/app/tenants.parquet",
            "copy/nightly/app/notes.parquet",
        ]
        .map(|name: &str| acme.path(name).metadata().expect("exists").ino())
    };
    let old = inodes();
    acme.ok(&["sync"]);
    assert!(old[..2] == inodes()[..2] && old[2] != inodes()[2]);
    service.operator.write("uploads/1/old/mine", "mine");
    assert_eq!(tree(&acme.path(&upload(""))), tree(&source));
    assert_eq!(acme.read("outside/file"), "mine");
    assert!(
        acme.read("copy/nightly/delivery.json")
            .contains(&acme.snapshot_cids()[1])
    );

    run(&acme, "subscribe --into copy --format xlsx").succeeded();
    run(&acme, "status").exited(1, "is behind");
    acme.ok(&["sync"]);
    assert!(acme.path("copy/nightly/app/app.xlsx").exists());
    assert_eq!(tree(&acme.path("copy/nightly/app")).len(), 1);
}

#[test]
fn folder_names_the_generated_columns_that_it_lacks() {
    let (_service, acme) = following("--into copy --format csv", |service| {
        let sql = "CREATE TABLE bills (tenant_id INT REFERENCES tenants, net, due AS (net + 1))";
        service.migrate(sql);
    });
    assert!(
        acme.read("copy/nightly/delivery.json")
            .contains(r#""formula": "net + 1""#)
    );
}

#[test]
fn inventory_proves_whose_a_file_is() {
    let (_service, acme) = following("--into copy --format csv", |_| ());
    let path = "copy/nightly/.souverain/files";
    let inventory = acme.read(path);
    let repair = || run(&acme, "verify --live-copies --repair");
    acme.write(path, format!("{inventory}file 0 0 0 app/../../../ticket\0"));
    repair().failed(1, "malformed");
    fs::remove_file(acme.path(path)).expect("deletes");
    repair().failed(1, "nothing shows");

    // These lists claim a file of the tenant, and hide one of the delivery.
    acme.write("copy/nightly/app/mine", "mine");
    let hash = blake3::hash(b"mine").to_string();
    let records = inventory.split_inclusive('\0');
    for edited in [
        format!("{inventory}file 0 {hash:.32} 4 app/mine\0"),
        records
            .filter(|record| !record.contains("notes.csv"))
            .collect(),
    ] {
        acme.write(path, edited);
        run(&acme, "verify --live-copies").exited(3, "was edited");
        repair().failed(1, "the list of the files");
    }

    // A killed update had announced this file, and the tenant has made it.
    let text = inventory.replace("\0file ", "\0unsure ") + "unsure 0 0 4 app/mine\0";
    let mut killed = Inventory::read(&mut text.as_bytes()).expect("parses");
    InventoryKey::new(&Home::open(&acme.home()).expect("opens"), "nightly")
        .authenticate(&mut killed);
    killed
        .write(&mut fs::File::create(acme.path(path)).expect("creates"))
        .expect("writes");
    repair().succeeded();
    assert!(acme.path("copy/nightly/app/mine").exists() && acme.path("ticket").exists());
    assert_eq!(acme.read(path), inventory);

    acme.write(NOTES, "mine");
    run(&acme, "subscribe --into copy --format jsonl").succeeded();
    run(&acme, "sync").exited(0, "stays because it was edited");
    assert_eq!(acme.read(NOTES), "mine");
    assert!(!acme.path("copy/nightly/app/tenants.csv").exists());
}

#[test]
#[ignore = "long: kills many syncs"]
fn kills_leave_whole_files_and_no_green_status_for_an_old_copy() {
    let (service, acme) = following("--into copy --format csv", |_| ());
    let source = service.operator.path("uploads/1");
    let copy = acme.path(UPLOADS).join("1");
    let mut random = Random::printed("kills");
    let mut duration: Option<Duration> = None;
    for round in 0..15 {
        let old = tree(&source);
        let _ = fs::remove_file(source.join(format!("files/{round}")));
        for number in round + 1..round + 300 {
            service.operator.write(
                &format!("uploads/1/files/{number}"),
                format!("{round} {number}"),
            );
        }
        let new = tree(&source);
        service.add_note(&format!("round {round}"));
        service.deliver();
        if let Some(duration) = duration {
            let mut sync = acme.spawn(&["sync"]);
            thread::sleep(duration * u32::try_from(random.below(100)).expect("is small") / 100);
            sync.kill().expect("is killed or has ended");
            sync.wait().expect("ends");
            let found = tree(&copy);
            assert!(
                found
                    .iter()
                    .all(|(name, hash)| [old.get(name), new.get(name)].contains(&Some(hash)))
            );
            let stamp = fs::read_to_string(acme.path("copy/nightly/delivery.json"));
            assert!(stamp.is_err() || found == old || found == new);
            let status = run(&acme, "status --json");
            if status.code == Some(0) {
                let received = &of_type(&status.objects(), "subscription")[0]["cid"];
                assert!(stamp.expect("reads").contains(&received.to_string()));
            }
        }
        let began = Instant::now();
        acme.ok(&["sync"]);
        duration = duration.or(Some(began.elapsed()));
        assert_eq!(tree(&copy), new);
        assert!(acme.read(NOTES).contains(&format!("round {round}")));
        assert_eq!(tree(&acme.path("copy/nightly/.souverain")).len(), 1);
    }
}

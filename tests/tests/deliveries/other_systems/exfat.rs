//! A live copy and plain files on a disk that has the names of Windows.

use std::fs;

use serde_json::Value;
use souverain_tests::{disk::SmallDisk, program::CommandOutput};

use super::{add_hard_names, contents, tables};
use crate::deliveries::service::Service;

#[test]
fn files_and_tables_arrive_under_safe_names_and_are_listed() {
    let service = Service::start();
    let tenant = service.acme();
    fs::create_dir(tenant.path("m")).expect("creates");
    let Some(disk) = SmallDisk::mount_exfat(&tenant.path("m"), 64) else {
        return;
    };
    let run = |line: &str| {
        CommandOutput::run(&mut disk.on(&tenant.command(&Vec::from_iter(line.split(' ')))))
    };
    let mut names = add_hard_names(&service.operator);
    service.deliver();
    run("subscribe --into m/live --format csv").succeeded();
    run("sync").exited(0, "names and links that the file system cannot hold");
    let live = disk.outside().join("live/nightly");
    assert_eq!(contents(&live.join("uploads/1/hard")), names);
    assert_eq!(tables(&live.join("app")), 6);
    let stamp: Value =
        serde_json::from_slice(&fs::read(live.join("delivery.json")).expect("reads"))
            .expect("JSON");
    let place = stamp["renamed"]["uploads/1/hard/readme"]
        .as_str()
        .expect("listed");
    assert_eq!(
        fs::read_to_string(live.join(place)).expect("reads"),
        "readme"
    );

    // The other spelling gets the name that becomes free.
    for name in ["README", "Dir/a"] {
        fs::remove_file(service.operator.path(&format!("uploads/1/hard/{name}"))).expect("deletes");
        names.remove(name);
    }
    service.deliver();
    run("sync").succeeded();
    assert_eq!(contents(&live.join("uploads/1/hard")), names);
    run("status").succeeded();

    run("import latest --into uploads=m/files").exited(4, "is restored as a_b");
    assert_eq!(contents(&disk.outside().join("files/1/hard")), names);
    run("import latest --into app=m/plain --format csv").exited(0, "cannot hold its usual name");
    assert_eq!(tables(&disk.outside().join("plain")), 6);
    run("import m/plain --into sqlite:again.db").succeeded();
    assert_eq!(
        tenant
            .sqlite("again.db", r#"SELECT count(*) FROM "..\up", "Ét", "ét""#)
            .trim_end(),
        "1"
    );
}

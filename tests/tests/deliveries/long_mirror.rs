//! The update of a mirror with a long log reads back only a few tiles, and in time all of them. That of the state reads only
//! the end of the log.

use std::fs;

use protocol::log::entry::Action;
use snapshot::home::Home;
use tlog::{Event, OwnLog};

use super::{lost_rounds::SESSION, lost_server::RECOVER, service::Service};

const TILES: usize = 16;

#[test]
#[ignore = "long: signs 4,096 entries, and makes several rounds"]
fn updates_take_turns_in_reading_back_the_tiles() {
    let mut service = Service::copying_to("./vault");
    service.server = None;
    service.ok("tenant add acme --id 1 --to home/recipients.txt");
    let home = Home::open(&service.operator.path("tenants/acme")).unwrap();
    let events = vec![Event::success(Action::IMPORT); TILES * 256];
    OwnLog::new(&home, SESSION)
        .record(tlog::now_ms(), &events)
        .unwrap();
    service.deliver();
    let folder = service
        .operator
        .path(&format!("vault/{}/mirror", home.peer_id()));
    let mut tiles = Vec::from_iter(
        fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().path()),
    );
    tiles.retain(|path| path.metadata().unwrap().len() > 50_000);
    assert_eq!(tiles.len(), TILES);
    for path in &tiles {
        fs::write(path, "damage").unwrap();
    }
    let damaged_after_round = || {
        service.deliver();
        tiles
            .iter()
            .filter(|path| fs::read(path).unwrap() == b"damage")
            .count()
    };
    assert_eq!(damaged_after_round(), TILES - 4);
    // The list of the holder shows a missing file at once.
    fs::remove_file(
        tiles
            .iter()
            .find(|path| fs::read(path).unwrap() != b"damage")
            .unwrap(),
    )
    .unwrap();
    assert!((0..5).any(|_| damaged_after_round() == 0));
    assert!(
        service
            .parts()
            .values()
            .rev()
            .take(4)
            .all(|len| *len < 16 << 10)
    );
    service.lose_disk("old");
    service.ok(&format!("{RECOVER} ./vault"));
    let entries =
        |tenants| fs::read(service.operator.path(tenants).join("acme/log/own/entries")).unwrap();
    assert!(entries("tenants") == entries("old-tenants"));
}

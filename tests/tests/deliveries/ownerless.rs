//! The rules of a subscriber spare rows that have lost their owner.

use super::service::{Service, run, sync};

#[test]
fn last_delivery_with_the_rows_stays_until_they_have_an_owner_again() {
    let service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let sql = |text: &str| service.operator.sqlite("app.db", text);
    sql("CREATE TABLE remarks (id INTEGER PRIMARY KEY, note_id INT NOT NULL REFERENCES notes);
         INSERT INTO remarks (note_id) VALUES (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (1)");
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    service.deliver();
    sync(&acme);
    let complete = acme.snapshot_cids().remove(0);
    for (note, is_lost) in [(99, true), (1, false)] {
        sql(&format!("UPDATE remarks SET note_id = {note} WHERE id = 1"));
        assert_eq!(
            run(&service.operator, "run nightly").code,
            Some(is_lost.into())
        );
        sync(&acme);
        assert_eq!(acme.snapshot_cids().contains(&complete), is_lost);
    }
}

#[test]
fn earlier_stray_row_does_not_hide_a_later_loss() {
    let service = Service::start();
    service.operator.write("uploads/1/scan.bin", "small");
    let sql = |text: &str| service.operator.sqlite("app.db", text);
    sql("CREATE TABLE remarks (id INTEGER PRIMARY KEY, note_id INT NOT NULL REFERENCES notes);
         INSERT INTO remarks (note_id) VALUES (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (1), (99)");
    let acme = service.acme();
    run(&acme, "subscribe --keep-last 1").succeeded();
    let deliver = || {
        assert_eq!(run(&service.operator, "run nightly").code, Some(1));
        sync(&acme);
        acme.snapshot_cids()
    };
    let complete = deliver().remove(0);
    sql("UPDATE remarks SET note_id = 99 WHERE id = 1");
    deliver();
    let kept = deliver();
    assert!(kept.contains(&complete));
    assert_eq!(kept.len(), 2);
}

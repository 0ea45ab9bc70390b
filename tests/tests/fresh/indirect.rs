//! Rounds notice what the rows and file times of a tenant do not show: lost owners, disputes, and hidden writes.

use souverain_tests::{federation::wait_until, program::of_type};

use super::choice::{ALL, LARGE, STAMPS, Service, delivered};

const OWNERS: &str = "tenant = 'tenants.id'
    shared = ['versions']
    owners.tenants.column = 'id'
    owners.notes.column = 'tenant_id'
    owners.remarks.via = 'note_id'";

/// Writes files, and waits until rounds trust their times.
fn upload(service: &Service, files: &[&str]) {
    for file in files {
        service.0.write(file, "1");
    }
    let last = service.0.path(files[files.len() - 1]);
    let time = last
        .metadata()
        .and_then(|found| found.modified())
        .expect("has a time");
    wait_until("the files have aged", || {
        time.elapsed().ok().filter(|age| age.as_millis() > 30)
    });
}

#[test]
fn round_that_drops_rows_without_an_owner_reports_them() {
    let service = Service::new();
    service.0.write("map.toml", OWNERS);
    service.sql(&format!(
        "{LARGE} INSERT INTO remarks VALUES (1, 1), (2, 2)"
    ));
    service.begin("");
    service.sql("DELETE FROM notes WHERE id = 1");
    assert_eq!(service.round(1), "acme");
    assert!(service.is_told_of_orphans("acme"));
    service.assert_status(1);
    service.sql("DELETE FROM remarks WHERE id = 1");
    assert_eq!(service.round(0), "acme");
    service.assert_status(0);
}

#[test]
fn parent_without_a_tenant_makes_the_next_round_read_all_rows() {
    let service = Service::new();
    service.sql(LARGE);
    service.begin("");
    service.sql("UPDATE notes SET tenant_id = NULL WHERE id = 1");
    assert_eq!(service.round(1), "acme");
    assert!(service.is_told_of_orphans("acme"));
    service.round(1);
    service.assert_status(1);
}

#[test]
fn idle_tenant_loses_a_file_as_soon_as_a_stranger_claims_it() {
    let service = Service::new();
    upload(&service, &["up/a/scan", "up/b"]);
    service.sql(
        "ALTER TABLE notes ADD folder TEXT; UPDATE notes SET file = iif(id = 1, 'a/scan', 'b') WHERE id < 3;
         INSERT INTO tenants VALUES (4); INSERT INTO notes (id, tenant_id) VALUES (4, 4)",
    );
    service.begin("--files up/{notes.file} --files up/{notes.folder}/**");
    for (claim, code, expected) in [
        ("file = 'b'", 1, "bolt"),
        ("file = NULL", 0, "bolt"),
        ("folder = 'a'", 1, "acme"),
    ] {
        service.sql(&format!("UPDATE notes SET {claim} WHERE id = 4"));
        let run = service.0.run(&["run", "live", "--json"]);
        assert_eq!(delivered(&run, code), expected, "{claim}");
        assert_eq!(run.stdout.contains("disputed-file"), code == 1);
    }
}

#[test]
fn daily_pass_reports_new_content_behind_old_times() {
    let service = Service::new();
    upload(&service, &["up/a", "up/b", "up/common/c"]);
    service
        .sql("UPDATE notes SET file = CASE id WHEN 1 THEN 'a' WHEN 2 THEN 'b' ELSE 'common/c' END");
    service.begin("--files up/{notes.file}");
    // No ordinary file system hides a write, so the stamp gets the hash of other content.
    let stamps = service.0.read(STAMPS);
    let line = stamps
        .lines()
        .rfind(|line| line.contains("\"bolt\""))
        .expect("has a stamp");
    let hash = line
        .split(',')
        .rfind(|part| part.starts_with("\"content\""))
        .expect("has a hash");
    service
        .0
        .write(STAMPS, stamps.replace(hash, "\"content\":1}"));
    upload(&service, &["up/common/of-nobody", "up/of-nobody"]);
    let pass = service.0.run_at("+24h", &["run", "live", "--json"]);
    assert_eq!(delivered(&pass, 1), ALL);
    let mut warnings = of_type(&pass.objects(), "warning");
    warnings.retain(|one| one["code"] == "change-missed");
    assert!(
        matches!(&warnings[..], [one] if one.to_string().contains("bolt: a file")),
        "{warnings:?}"
    );
}

#[test]
fn only_the_daily_pass_reads_files_with_old_times() {
    let service = Service::new();
    service.0.write("up/1/scan", vec![b'.'; 100_000]);
    service.begin("--files up/{id}/** --trust-times");
    let reads_the_file = |time| {
        service.sql("UPDATE notes SET body = body || '!' WHERE id = 1");
        service.0.run_at(time, &["run", "live"]).succeeded();
        let sql = "SELECT max(bytes_read) >= 100000 FROM plans";
        service.0.sqlite("home/delivery/roster.sqlite", sql).trim() == "1"
    };
    // No export trusts the times of a new file.
    reads_the_file("+1m");
    assert!(!reads_the_file("+2m"));
    assert!(reads_the_file("+24h"));
}

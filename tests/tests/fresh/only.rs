//! `run --only` asks the indexes in a plan without `--every` too, and hides no row without an owner.

use super::choice::{LARGE, Service, delivered};

#[test]
fn one_tenant_is_read_by_indexes_unless_rows_lack_an_owner() {
    let service = Service::new();
    service.sql(LARGE);
    service.ok("plan add live sqlite:app.db --each-tenant tenants.id --tenants tenants --map map.toml --keep-last 1");
    // Returns the number of deliveries that stay.
    let only = |code| {
        let output = service.0.run(&["run", "live", "--only", "acme", "--json"]);
        assert_eq!(delivered(&output, code), "acme");
        assert_eq!(service.is_told_of_orphans("acme"), code == 1);
        service
            .ok("--home tenants/acme list --json")
            .lines()
            .count()
    };
    service.round(0);
    assert_eq!(only(0), 2, "a run by indexes forgets nothing");
    // Only all rows show that no tenant gets this note as a parent.
    service.sql("UPDATE notes SET tenant_id = NULL WHERE id = 1");
    assert_eq!(only(1), 3);
    assert_eq!(only(1), 4);
    service.assert_status(1);
    service.sql("UPDATE notes SET tenant_id = 1 WHERE id = 1");
    assert_eq!(only(0), 1);
    service.assert_status(0);
}

//! Subscriptions, tickets and keys of tenants.

use souverain_tests::program::of_type;

use super::OldService;

#[test]
fn subscriber_opens_its_delivery_without_the_erased_person() {
    for service in OldService::all() {
        service.assert_prints("--home acme list", "list.jsonl");
        service.assert_prints("--home acme log deliveries", "periods.jsonl");
        service.ok("--home acme status");
        service.ok("--home acme verify --all");
        service.ok("--home acme import latest --into restored");
        let notes = service
            .files
            .sqlite("restored/app.sqlite", "SELECT text FROM notes");
        assert_eq!(notes, "anvil\neasel\n");
        assert_eq!(
            service.files.read("restored/uploads/1/contract.txt"),
            "signed\n"
        );
        let all = service.column("--home acme dump latest notes --ignore-erasures", "text");
        assert_eq!(all, ["anvil", "bellows", "easel"]);
    }
}

#[test]
fn next_deliveries_follow_the_old_map_and_reach_the_old_subscriber() {
    for service in OldService::all() {
        let server = service.serve();
        let address = server.process.tcp();
        assert!(address.ends_with(&format!("/p2p/{}", service.expected("peer"))));
        service.ok(&format!("--home acme subscribe --address {address}"));
        let run = service.run("run nightly --json").succeeded().objects();
        let tenants = of_type(&run, "tenant_delivery");
        for (name, outcome) in [
            ("acme", "delivered"),
            ("birch", "no_key"),
            ("cedar", "delivered"),
            ("dune", "suspended"),
            ("elm", "left"),
        ] {
            let tenant = tenants.iter().find(|line| line["tenant"] == name);
            assert_eq!(tenant.expect(name)["outcome"], outcome, "{name}");
        }
        service.ok("--home acme sync");

        // The release made the delivery before the last one from the same rows.
        service.ok("--home acme import latest~1 --into old");
        service.ok("--home acme import latest --into new");
        let query = |file: &str, sql| service.files.sqlite(&format!("{file}/app.sqlite"), sql);
        // The translation withholds what the map calls a secret.
        query("old", "UPDATE users SET motto = NULL");
        assert_eq!(query("new", ".dump"), query("old", ".dump"));
        let mapped = "SELECT text FROM notes; SELECT text FROM comments; SELECT id FROM events; SELECT * FROM colours, steps; SELECT * FROM margins";
        assert_eq!(
            query("new", mapped),
            "anvil\neasel\non the anvil\non acme\n1\nred|7\n"
        );
        assert_eq!(service.files.read("new/uploads/1/contract.txt"), "signed\n");

        service
            .files
            .sqlite("app.sqlite", "INSERT INTO notes VALUES (7, 1, NULL, 'axe')");
        service.ok("run nightly");
        service.ok("--home acme sync");
        let notes = service.column("--home acme dump latest notes", "text");
        assert_eq!(notes, ["anvil", "easel", "axe"]);
        // The subscription has the rule `--keep-last 3`.
        assert_eq!(service.ok("--home acme list").lines().count(), 3);
        service.ok("--home acme status");
        let periods = server.json("operator", "tenants/acme/deliveries", &[]);
        let periods = periods["items"].as_array().expect("a list");
        let states = Vec::from_iter(periods.iter().map(|period| &period["state"]));
        assert_eq!(states, ["confirmed"; 4]);
    }
}

#[test]
fn only_the_unused_ticket_works() {
    for service in OldService::all() {
        let server = service.serve();
        let url = server.process.url("");
        let subscribe = |name: &str| {
            service.run(&format!(
                "--home {name} subscribe {name}.ticket --address {url}"
            ))
        };
        subscribe("used").failed(1, "already used");
        subscribe("revoked").failed(1, "was revoked");
        subscribe("unused").succeeded();
        service.ok("run nightly");
        service.ok("--home unused sync");
        let comments = service.column("--home unused dump latest comments", "text");
        assert_eq!(comments, ["on the jug", "on birch"]);
    }
}

#[test]
fn pending_node_gets_deliveries_only_after_its_confirmation() {
    for service in OldService::all() {
        let server = service.serve();
        let url = server.process.url("");
        service.ok(&format!("--home pending subscribe --address {url}"));
        service.run("--home pending sync").failed(1, "confirm");
        service.ok(&format!(
            "tenant confirm acme {}",
            service.expected("pending")
        ));
        service.ok("run nightly");
        service.ok("--home pending sync");
        let notes = service.column("--home pending dump latest notes", "text");
        assert_eq!(notes, ["anvil", "easel"]);
    }
}

#[test]
fn key_from_the_portal_opens_old_and_new_downloads() {
    for service in OldService::all() {
        service.ok("run nightly");
        let server = service.serve();
        let periods = server.json("cedar", "tenants/cedar/deliveries", &[]);
        let periods = periods["items"].as_array().expect("a list");
        assert_eq!(periods.len(), 3);
        for period in periods {
            let cid = period["snapshot"].as_str().expect("a CID");
            let car = server.request("cedar", &format!("tenants/cedar/snapshots/{cid}/car"), &[]);
            service.files.write("cedar.car", car.body);
            let notes = service.column("--home nowhere dump cedar.car notes -i cedar.key", "text");
            assert_eq!(notes, ["kiln"]);
        }
    }
}

//! Schemas and partitions for each tenant, and counters.

mod divided;
mod unusual;

use std::fs;

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, tree},
};

use super::{SERVER, Service, new_database};

fn service(sql: &str) -> Service {
    let service = Service {
        sandbox: Sandbox::new(),
        url: new_database(),
    };
    service.sql(sql);
    service.sandbox.write("bare.toml", "shared = []");
    service
}

/// Asserts that nothing in a snapshot, not even its manifest, has a name or a count of another tenant.
fn assert_tells_nothing(service: &Service, made: &CommandOutput) {
    let cid = made.stdout.trim();
    service.ok(&format!("get {cid} {cid}"));
    let recovered = child::command("sh")
        .args(["recover.sh", "../home/identity.txt", "out"])
        .current_dir(service.sandbox.path(cid))
        .output();
    CommandOutput::of(recovered.expect("runs")).succeeded();
    let out = service.sandbox.path(&format!("{cid}/out"));
    let files = tree(&out)
        .into_keys()
        .filter_map(|path| fs::read_to_string(out.join(path)).ok());
    let text = files.collect::<String>() + &service.ok(&format!("show {cid} --json"));
    assert!(text.contains("CREATE TABLE"), "{text}");
    // Hashes and times can contain any digits.
    let mut words = text.split(|letter: char| !letter.is_alphanumeric());
    let found =
        words.find(|word| ["rival", "rivalcorp", "third", "7777"].contains(&&*word.to_lowercase()));
    assert_eq!(found, None, "{text}");
}

/// Makes a masked copy in which only the selection has an effect.
fn anonymize(service: &Service, tenant: &str) -> CommandOutput {
    let draft = service.ok("anonymize DB --draft");
    let keep = |line: &str| match line.split_once(" = ") {
        Some((column, _))
            if line.contains("  # ") && !line.contains("\"drop\"") && !line.contains(" = [") =>
        {
            format!("{column} = \"keep\"\n")
        }
        _ => format!("{line}\n"),
    };
    service
        .sandbox
        .write("rules.toml", draft.lines().map(keep).collect::<String>());
    service.run(&format!("anonymize DB --rules rules.toml {tenant}"))
}

#[test]
fn tenant_with_a_schema_gets_it_and_learns_nothing_of_others() {
    let service = service(include_str!("schemas.sql"));
    for file in ["media/bluefin/a.txt", "media/rivalcorp/a.txt"] {
        service.sandbox.write(file, file);
    }
    service.ok("export DB media --tag all");
    service.ok("plan add one DB --tenant-schema bluefin --map bare.toml");
    let draft = service.ok("export --from all --tenant-schema bluefin --draft");
    service.sandbox.write(
        "map.toml",
        draft.replace(
            "plans = \"operator\"",
            "plans = { owner = 'operator', columns = [] }",
        ),
    );
    let exports = [
        "run one",
        "export --from all --tenant-schema bluefin --tenant customer_id=1 --map map.toml --files media/{schema}/{orders.scan}",
        "export --from all --tenant customers.id=1 --map bare.toml --shared bluefin.* --exclude-table rivalcorp.* --exclude-table orders",
    ];
    let mut exports = exports.map(|command| service.run(command).succeeded());
    let mut words = exports[0].stdout.split([' ', ',', '\n']);
    exports[0].stdout = (words.find(|word| word.starts_with("bafy")).expect("a CID")).to_owned();
    let file = format!("dump {} bluefin/a.txt", exports[1].stdout);
    assert_eq!(service.ok(&file), "media/bluefin/a.txt");
    for made in exports
        .into_iter()
        .chain([anonymize(&service, "--tenant-schema bluefin").succeeded()])
    {
        assert_tells_nothing(&service, &made);
        let rows = "INSERT INTO bluefin.orders DEFAULT VALUES RETURNING id, number;
            SELECT count(*), (SELECT count(*) FROM plans), (SELECT name FROM domains), (SELECT * FROM schema_migrations) FROM bluefin.recent";
        let copy = SERVER.psql(&service.restore(made), rows);
        assert!(
            copy.starts_with("2|6\n") && copy.ends_with("2|2|bluefin.test|1\n"),
            "{copy}"
        );
    }
    for (options, error) in [
        (
            "bluefin --tenant customers.id=2",
            "gives the schema bluefin to another tenant",
        ),
        ("bluefim", "the nearest name"),
        ("public", "other than public"),
    ] {
        service
            .run(&format!("export --from all --tenant-schema {options}"))
            .failed(2, error);
    }
}

#[test]
fn tenant_gets_no_partitions_of_others_and_its_own_counters() {
    let service = service(include_str!("partitions.sql"));
    let exports = [
        service.run("export DB --tenant tenants.id=1 --exclude-table logs"),
        anonymize(&service, "--tenant tenant_id=1"),
    ];
    for made in exports.map(CommandOutput::succeeded) {
        assert_tells_nothing(&service, &made);
        let next = "INSERT INTO logs VALUES (1); INSERT INTO builds VALUES (4); INSERT INTO events (tenant_id, day) VALUES (1, 1);
            SELECT max(id), nextval('projects_id_seq'), nextval('documents'), nextval('refunds'), nextval('tickets') FROM events_own";
        let copy = SERVER.psql(&service.restore(made), next);
        assert!(copy.ends_with("7|5|12|-3|1\n"), "{copy}");
    }
}

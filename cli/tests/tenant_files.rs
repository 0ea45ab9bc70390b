//! The files of a tenant, from a directory and from a snapshot of it.

use crate::souverain::Sandbox;

#[test]
fn exclusions_apply_to_a_snapshot_as_to_its_directory() {
    let sandbox = Sandbox::new();
    let run = |line: &str| sandbox.run(&Vec::from_iter(line.split(' '))).succeeded();
    sandbox.sqlite(
        "app.db",
        "CREATE TABLE tenants (id INTEGER PRIMARY KEY); INSERT INTO tenants VALUES (1)",
    );
    let files = [
        ("1/kept", "a", true),
        ("1/drafts/letter", "a", false),
        ("1/private/deep/letter", "a", false),
        ("1/large", &"a".repeat(2000), false),
        (
            "1/cache/CACHEDIR.TAG",
            "Signature: 8a477f597d28d172789f06886806bc55",
            true,
        ),
        ("1/cache/deep/thumbnail", "a", false),
        ("1/other/CACHEDIR.TAG", "no signature", true),
        ("1/other/kept", "a", true),
    ];
    for (path, content, _) in files {
        sandbox.write(&format!("up/{path}"), content);
    }
    std::fs::copy(
        sandbox.path("up/1/cache/CACHEDIR.TAG"),
        sandbox.path("up/CACHEDIR.TAG"),
    )
    .unwrap();
    std::fs::hard_link(sandbox.path("up/1/large"), sandbox.path("up/1/link")).unwrap();
    run("export sqlite:app.db up");
    for (source, out) in [("--from latest", "stored"), ("sqlite:app.db", "live")] {
        run(&format!(
            "export {source} --tenant tenants.id=1 --files up/{{id}}/** --exclude private/ --exclude up/1/drafts --exclude-larger-than 1000 --exclude-caches"
        ));
        run(&format!("import latest --stream up --into {out}"));
        assert!(!sandbox.path(out).join("1/link").exists());
        for (path, _, is_kept) in files {
            assert_eq!(
                sandbox.path(out).join(path).exists(),
                is_kept,
                "{out}/{path}"
            );
        }
    }
}

//! The snapshots that `tests/homes/make-snapshot` has archived in each format. Their facts keep their effect.

use super::OldHome;

#[test]
fn facts_of_a_manifest_keep_their_effect() {
    for name in ["snapshot-2", "snapshot-3"] {
        let home = OldHome::unpack(name);
        let output = home.shell(
            r#"back() { souverain import "$1" --into sqlite:shop.sqlite --tenant orgs.id=1 --map map.toml --put-back 2>&1; }
            rows() { sqlite3 shop.sqlite 'SELECT item, score FROM orders JOIN orgs ON orgs.id = org_id'; }
            souverain show tenant
            souverain show warned
            ! back masked
            back "$(souverain list | tail -n 1 | cut -d ' ' -f 1)"; rows
            back tenant; rows"#,
        );

        for text in [
            "note: the operator withholds these columns: orgs.score",
            "warning: table orders (org_id) refers to rows of orgs",
            "the snapshot is a masked copy",
            "axe|7\nbarrel|9",
            "anvil|7\nbarrel|9",
        ] {
            assert!(output.stdout.contains(text), "{name}, {text}: {output:#?}");
        }
    }
}

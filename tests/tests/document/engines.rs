//! A JSON file and a folder of plain files go into the other engine.

use souverain_tests::program::Sandbox;

use super::{SHOP, database, export, import, jq, run, shop};
use crate::postgres::SERVER;

#[test]
fn sqlite_goes_into_postgres() {
    let sandbox = shop();
    export(&sandbox, "sqlite:shop.db", "shop.json");
    sandbox.write("pretty.json", jq(&sandbox, &["."], "shop.json"));
    sandbox.ok(&["export", "sqlite:shop.db"]);
    sandbox.ok(&["import", "latest", "--into", "plain", "--format", "csv"]);
    for (input, name) in [("pretty.json", "from_file"), ("plain", "from_folder")] {
        let target = database(name, "");
        sandbox.ok(&[
            "import",
            "--input",
            input,
            "--into",
            &target,
            "--trust-snapshot",
        ]);
        let query = "SELECT sum(total) || ' ' || string_agg(note, ' ' ORDER BY id) FROM orders
            UNION ALL SELECT count(*)::text FROM pg_constraint WHERE contype = 'f'";
        assert_eq!(SERVER.psql(&target, query), "21.50 apples pears crème\n1\n");
    }
}

#[test]
fn postgres_goes_into_sqlite_and_losses_need_consent() {
    let odd = "CREATE TABLE odd AS SELECT 'NaN'::float8 AS ratio";
    let (sandbox, source) = (Sandbox::new(), database("other", &format!("{SHOP}{odd}")));
    export(&sandbox, &source, "shop.json");
    let _ = import(&sandbox, "shop.json", "sqlite:new.db").exited(1, "--allow-loss");
    assert!(!sandbox.path("new.db").exists());
    run(
        &sandbox,
        "import --input shop.json --into sqlite:new.db --allow-loss odd.ratio",
    )
    .succeeded();
    let query = "SELECT sum(total), max(note) FROM orders JOIN tenants ON tenants.id = tenant_id";
    assert_eq!(sandbox.sqlite("new.db", query).trim_end(), "21.5|pears");
}

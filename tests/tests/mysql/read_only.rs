//! A replica can lag, so its rows prove nothing about the present.

use souverain_tests::{
    mysql::{Flavor, MysqlServer},
    program::Sandbox,
};

#[test]
fn frequent_round_refuses_a_read_only_server_and_a_replica() {
    for flavor in Flavor::ALL {
        let server = MysqlServer::start(flavor, &[]);
        let source = server.database();
        source.execute("CREATE TABLE orgs (id int PRIMARY KEY); INSERT INTO orgs VALUES (1);");
        let home = Sandbox::new();
        std::fs::create_dir(home.path("tenants")).unwrap();
        let url = source.url();
        for line in [
            "tenant add acme --id 1 --to home/recipients.txt",
            &format!("plan add live {url} --each-tenant orgs.id --every 1min"),
        ] {
            home.ok(&Vec::from_iter(
                line.split(' ').chain(["--tenants", "tenants"]),
            ));
        }
        home.ok(&["run", "live"]);
        server.query("SET GLOBAL read_only = 1");
        home.run(&["run", "live"])
            .exited(1, "standby, or read-only");
        server.query("SET GLOBAL read_only = 0");
        // The replication never starts, so nothing connects.
        server.query(if matches!(flavor, Flavor::Mariadb) {
            "CHANGE MASTER TO MASTER_HOST = '127.0.0.1'"
        } else {
            "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1'"
        });
        home.run(&["run", "live"])
            .exited(1, "replicates another one");
        server.query("RESET REPLICA ALL");
        if matches!(flavor, Flavor::Mysql) {
            // The group never starts either.
            server.query("INSTALL PLUGIN group_replication SONAME 'group_replication.so'");
            home.ok(&["run", "live"]);
            server.query("SET GLOBAL group_replication_single_primary_mode = OFF");
            home.run(&["run", "live"]).exited(1, "several writers");
            server.query("SET GLOBAL group_replication_consistency = 'BEFORE'");
        }
        home.ok(&["run", "live"]);
    }
}

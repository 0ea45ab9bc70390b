//! Compares marks with exports, after seeded changes under seeded maps.

use fastrand::Rng;
use souverain_tests::postgres::PostgresServer;

use super::{Follower, IDS, LOGICAL};
use crate::fresh::sums::random::{random_change, random_request, schema, state};

/// Takes several seconds, because each step exports all tenants.
#[test]
fn another_export_means_a_mark() {
    let server = PostgresServer::start_with(LOGICAL);
    let mut unmarked = 0;
    for seed in 0..part::size(1, 12) {
        let random = &mut Rng::with_seed(seed);
        let url = server.create_database(&format!("random{seed}"));
        let mut client = server.connect(&url);
        let mut history = schema();
        client
            .batch_execute(&format!(
                "SET session_replication_role = replica; {history}"
            ))
            .unwrap();
        let open = || connectors::open_database(url.as_ref()).unwrap();
        let mut followers = Vec::from_iter((0..4).map(|at| {
            let (map, request) = random_request(random, at > 0);
            let exports = state(&mut *open(), &request).exports;
            (map, Follower::with_request(&server, &url, request), exports)
        }));
        for step in 0..part::size(6, 25) {
            let sql = String::from_iter((0..=step % 3).map(|_| random_change(random, step)));
            client.batch_execute(&sql).unwrap();
            history += &format!("{sql}-- round\n");
            let mut database = open();
            for (map, follower, before) in &mut followers {
                let marked = follower.poll();
                assert!(!marked.contains(char::is_alphabetic), "{marked}");
                let after = state(&mut *database, &follower.request).exports;
                for (at, id) in IDS
                    .into_iter()
                    .enumerate()
                    .filter(|(_, id)| !marked.contains(*id))
                {
                    assert_eq!(
                        before[at], after[at],
                        "seed {seed}, tenant {id}:\n{map}\n{history}"
                    );
                    unmarked += 1;
                }
                *before = after;
            }
        }
    }
    assert!(unmarked > 0);
}

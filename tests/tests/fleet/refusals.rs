//! A server refuses a state that it must not use, and names the cause.

use souverain_tests::{
    fleet::{Fleet, SECRET, STATE_PASSWORD},
    program::CommandOutput,
};

/// All cases are one test, because PostgreSQL and SeaweedFS take seconds to start.
#[test]
fn unusable_states_are_refused_with_their_cause() {
    let fleet = Fleet::stopped(1);
    // A server that accepts the state then ends too, but with another cause.
    let taken = fleet.postgres.port();
    let refuses = |variables: &[(&str, &str)], cause: &str| {
        let mut serve = fleet.command(&format!("serve --listen {taken}"));
        let output = CommandOutput::run(serve.envs(variables.iter().copied())).failed(1, cause);
        for secret in [SECRET, STATE_PASSWORD] {
            assert!(!output.stderr.contains(secret), "{output:#?}");
        }
    };

    fleet.sql("CREATE TABLE orders (id int)");
    refuses(&[], "database of an application");
    assert_eq!(
        fleet.sql("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'souverain%'"),
        ""
    );
    fleet.sql("DROP TABLE orders");

    refuses(&[("SOUVERAIN_STATE_SECRET", "short")], "fewer than");
    fleet.ok("init");
    refuses(
        &[("SOUVERAIN_STATE_SECRET", &format!("{SECRET}x"))],
        "wrong secret",
    );
    refuses(
        &[("SOUVERAIN_BLOCKS", "s3://fleet/other")],
        "another bucket",
    );
    let empty = fleet.postgres.create_database("empty");
    refuses(
        &[("STATE_URL", &empty)],
        "a state that is not in this database",
    );

    fleet.sql("UPDATE souverain.state SET version = version + 1");
    refuses(&[], "later release");
    fleet.sql("UPDATE souverain.state SET version = version - 1");
    fleet.ok("log verify");
}

//! The database and the bucket that `tests/homes/make-shared-state` has archived.

use std::fs;

use souverain_tests::{ports, postgres::PostgresServer, program::tree, s3::S3};

use super::OldHome;

/// Takes over five seconds, because it starts PostgreSQL, SeaweedFS and a server.
#[test]
fn opens_and_continues_the_shared_state_of_an_earlier_release() {
    let s3 = S3::start();
    let postgres = PostgresServer::start();
    let credentials = fs::read_to_string(s3.credentials()).unwrap();

    for number in 1..=2 {
        let home = OldHome::unpack(&format!("shared-state-{number}"));
        fill_bucket(&home, &s3);
        let state = postgres.create_database(&format!("state{number}"));
        postgres.load(&state, &home.0.path("state.sql"));
        home.shell(&format!(
            "export STATE_URL='{state}' PORT={} AWS_ENDPOINT_URL={} {}\n{}",
            ports::reserve(),
            s3.endpoint(),
            credentials.replace('\n', " "),
            include_str!("shared_state.sh"),
        ));
    }
}

/// Uploads the objects to the bucket and the prefix that the state remembers.
fn fill_bucket(home: &OldHome, s3: &S3) {
    let url = home.0.read("blocks");
    let place = url.trim().trim_start_matches("s3://");
    let (bucket, _) = place.split_once('/').expect("a prefix");
    s3.create_bucket(bucket, false);
    let folder = home.0.path("bucket");
    for name in tree(&folder)
        .keys()
        .filter(|name| folder.join(name).is_file())
    {
        let content = fs::read(folder.join(name)).expect("reads");
        let path = format!("/{place}/{}", name.display());
        assert_eq!(s3.request("PUT", &path, &[], &content).0, 200, "{path}");
    }
}

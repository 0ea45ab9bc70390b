//! Requests and bytes at a real bucket, and its failures.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering},
};

use souverain_tests::s3_proxy::{S3Proxy, error};

use super::{add_disk, export, machines, ok, restores, run};
use crate::copies::bucket::SERVER;

fn address(bucket: &str, proxy: &S3Proxy) -> String {
    format!(
        "s3://{bucket} --endpoint {} --credentials {}",
        proxy.endpoint(),
        SERVER.credentials().display()
    )
}

#[test]
fn one_file_takes_few_requests_among_many_snapshots_and_packs() {
    SERVER.create_bucket("one-file", false);
    let ((owner, bare), proxy) = (machines(12), S3Proxy::start(SERVER.address()));
    let bucket = address("one-file", &proxy);
    ok(&owner, &format!("copy add vault {bucket}"));
    for night in 0..10 {
        owner.write(&format!("data/{night}"), super::noise(night + 2, 200_000));
        export(&owner, &format!("night-{night}"), &["vault"]);
    }
    let bytes = Arc::new(AtomicUsize::new(0));
    let counter = bytes.clone();
    proxy.answer(move |_, forward| {
        let answer = forward();
        counter.fetch_add(answer.body().len(), Ordering::Relaxed);
        answer
    });
    drop(proxy.take_requests());
    for (command, target) in [("import latest", "a"), ("recover", "b")] {
        ok(
            &bare,
            &format!("{command} --path note --into {target} -i key --from {bucket}"),
        );
        assert_eq!(bare.read(&format!("{target}/note")), "night-9");
        let requests = proxy.take_requests();
        assert!(requests.len() <= 15, "{requests:#?}");
        assert!(bytes.swap(0, Ordering::Relaxed) <= 4_000_000);
    }
    ok(&bare, &format!("verify latest -i key --from {bucket}"));
    assert!(
        (14_000_000..20_000_000).contains(&bytes.load(Ordering::Relaxed)),
        "{bytes:?}"
    );
    restores(
        &owner,
        &bare,
        &format!("import latest -i key --from {bucket}"),
    );
}

#[test]
fn bucket_that_fails_during_a_restore_is_named_or_replaced() {
    SERVER.create_bucket("failing", false);
    let ((owner, bare), proxy) = (machines(2), S3Proxy::start(SERVER.address()));
    let (bucket, disk) = (address("failing", &proxy), add_disk(&owner, "disk"));
    ok(&owner, &format!("copy add vault {bucket}"));
    export(&owner, "one", &["vault", "disk"]);
    // Whether or not this succeeds, it must leave the copy alone.
    let _ = run(
        &bare,
        &format!("import latest -i key --from {bucket} --into s3://failing --replace --yes"),
    );
    ok(&bare, &format!("verify --all --from {bucket}"));
    proxy.answer(|_, forward| match forward() {
        answer if answer.body().len() > 200_000 => error(403, "InvalidAccessKeyId"),
        answer => answer,
    });
    let (import, failure) = (
        format!("import latest -i key --from {bucket}"),
        "cannot read from s3://failing",
    );
    // A holder that does not answer has no damage to skip.
    run(&bare, &format!("{import} --into out --skip-damaged")).failed(1, failure);
    assert!(!bare.path("out").exists());
    assert!(restores(&owner, &bare, &format!("{import} --from {disk}")).contains(failure));

    // The same holds for an outage, and for a permission that ends in the middle.
    for (status, code) in [(503, "SlowDown"), (403, "AccessDenied")] {
        for line in [
            format!("{import} --into out --skip-damaged"),
            format!("verify latest -i key --from {bucket}"),
        ] {
            let has_begun = AtomicBool::new(false);
            proxy.answer(move |_, forward| {
                let answer = forward();
                has_begun.fetch_or(answer.body().len() > 200_000, Ordering::Relaxed);
                match has_begun.load(Ordering::Relaxed) {
                    true => error(status, code),
                    false => answer,
                }
            });
            run(&bare, &line).failed(1, failure);
            assert!(!bare.path("out").exists());
        }
    }
}

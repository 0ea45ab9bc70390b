//! A holder opens the copies to which it has a key.

use souverain_tests::program::{Sandbox, tree};

use super::{Friend, copy, export};

#[test]
fn holder_restores_a_copy_only_with_a_key() {
    let owner = Sandbox::new();
    let friend = Friend::of(&owner, "friend", "10MiB");
    let (root, kept_back) = (export(&owner, 1, 1000), {
        owner.write("other/file", "not copied");
        owner.ok(&["export", "other"])
    });
    copy(&owner, &root, "friend");
    let (holder, identity) = (&friend.home, owner.home().join("identity.txt"));
    let key = identity.to_str().expect("UTF-8");

    let refused = holder.run(&["import", &root, "--into", "restored"]);
    refused.failed(1, "identity");
    assert!(!holder.path("restored").exists());
    holder.ok(&["import", &root, "--into", "restored", "-i", key]);
    assert_eq!(tree(&holder.path("restored")), tree(&owner.path("data")));
    for command in ["show", "ls", "verify"] {
        holder.ok(&[command, &root, "-i", key]);
        let missing = holder.run(&[command, &kept_back, "-i", key]);
        missing.failed(1, "is not in this home");
    }
    assert!(holder.snapshot_cids().is_empty());
    friend.assert_recovers(&owner, &[&root]);
}

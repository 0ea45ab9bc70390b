//! Identities, recipients and passphrases.

use super::{sandbox, saved, utf16, write};
use crate::souverain::{CommandOutput, Sandbox};

const PASSPHRASE: &str = "un mot de passe d’été";

fn list_with_variable(sandbox: &Sandbox, car: &str, passphrase: &str) -> String {
    let mut ls = sandbox.command(&["ls", car]);
    let output = ls.env("SOUVERAIN_PASSPHRASE", passphrase).output();
    let output = CommandOutput::of(output.expect("runs"));
    output.succeeded().stdout
}

#[test]
fn passphrase_file_encrypts_with_the_passphrase_as_typed() {
    let sandbox = sandbox();
    write(&sandbox, "words", utf16(&format!("{PASSPHRASE}\n")));
    sandbox.ok(&[
        "export",
        "tree",
        "--passphrase-file",
        "words",
        "--car",
        "p.car",
    ]);
    assert!(list_with_variable(&sandbox, "p.car", PASSPHRASE).contains("paie"));
}

/// The release before this rule wrote the CAR, from a file with a byte order mark and CRLF.
#[test]
fn snapshot_with_a_mark_in_its_passphrase_opens_with_the_file_and_as_typed() {
    let sandbox = sandbox();
    write(&sandbox, "old.car", include_bytes!("marked-passphrase.car"));
    write(&sandbox, "words", format!("\u{feff}{PASSPHRASE}\r\n"));
    let dump = ["dump", "old.car", "a.txt", "--passphrase-file", "words"];
    assert_eq!(sandbox.ok(&dump), "hello");
    assert!(list_with_variable(&sandbox, "old.car", PASSPHRASE).contains("a.txt"));
}

#[test]
fn recipients_and_identities_are_read_in_every_form() {
    let (owner, reader) = (sandbox(), sandbox());
    std::fs::remove_file(owner.path("home/identity.txt")).expect("removes");
    let identity = format!("# clé privée\n{}", reader.read("home/identity.txt"));
    let recipients = format!("# clé publique\n{}", reader.read("home/recipients.txt"));
    for (identity, recipients) in saved(&identity).into_iter().zip(saved(&recipients)) {
        write(&owner, "identity", identity);
        write(&owner, "recipients", recipients);
        let cid = owner.ok(&["export", "tree", "--to", "recipients"]);
        owner.run(&["ls", &cid]).exited(1, "identity");
        assert!(owner.ok(&["ls", &cid, "-i", "identity"]).contains("paie"));
        owner
            .run(&["verify", "identity"])
            .exited(1, "a file of secret keys");
    }
}

#[test]
fn key_in_a_document_or_after_other_text_is_refused_with_its_cause() {
    let sandbox = sandbox();
    let cid = sandbox.ok(&["export", "tree"]);
    let identity = sandbox.read("home/identity.txt");
    let key = identity.lines().last().expect("a key");
    for (saved, cause) in [
        (format!("{{\\rtf1\\ansi\n{key}}}").into(), "rich text (RTF)"),
        (b"PK\x03\x04\x14\0\0\0\x08\0\x9d".to_vec(), ".docx"),
        (
            b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\0\0\0\0".to_vec(),
            "Office",
        ),
        (b"%PDF-1.7\n%\xe2\xe3\xcf\xd3\n".to_vec(), "a PDF"),
        (utf16(&format!("\"{key}\"\r\n")), "before the key"),
        (format!("# mine\nclé : {key}").into(), "line 2 of"),
    ] {
        write(&sandbox, "saved", saved);
        let refused = sandbox.run(&["ls", &cid, "-i", "saved"]).exited(1, cause);
        assert!(!refused.stderr.contains(&key[20..]), "{cause}");
    }
}

#[test]
fn document_without_a_readable_ticket_is_refused_with_its_kind() {
    let sandbox = sandbox();
    write(&sandbox, "ticket.docx", b"PK\x03\x04\x14\0\0\0\x08\0\x9d");
    let refused = sandbox.run(&["subscribe", "ticket.docx"]);
    refused.exited(2, ".docx or .odt").exited(2, "plain text");
}

#[test]
fn audit_finds_an_identity_in_utf16() {
    let sandbox = sandbox();
    sandbox.ok(&["export", "tree"]);
    let note = [
        b"my key:\n".to_vec(),
        utf16(&sandbox.read("home/identity.txt")),
    ];
    write(&sandbox, "home/note.txt", note.concat());
    let audit = sandbox.run(&["audit"]);
    assert!(audit.stdout.contains("note.txt"), "{audit:#?}");
}

#[test]
fn drill_passes_with_an_identity_that_age_cannot_read() {
    let sandbox = sandbox();
    let cid = sandbox.ok(&["export", "tree"]);
    write(
        &sandbox,
        "identity",
        utf16(&sandbox.read("home/identity.txt")),
    );
    sandbox.ok(&["drill", &cid, "-i", "identity"]);
}

//! Text files as editors save them, and sizes as people write them.

mod keys;
mod lists;
mod settings;
mod signed;
mod sizes;

use std::{fs, os::unix::fs::PermissionsExt};

use crate::souverain::Sandbox;

/// Returns a sandbox with a home, and with `docs/a.txt`, `docs/b.txt` and `paie d'été.xlsx` in `tree`.
fn sandbox() -> Sandbox {
    let sandbox = Sandbox::new();
    fs::create_dir_all(sandbox.path("tree/docs")).expect("creates");
    for name in ["docs/a.txt", "docs/b.txt", "paie d'été.xlsx"] {
        write(&sandbox, &format!("tree/{name}"), "text\n");
    }
    sandbox
}

fn write(sandbox: &Sandbox, name: &str, content: impl AsRef<[u8]>) {
    sandbox.write(name, content);
    fs::set_permissions(sandbox.path(name), PermissionsExt::from_mode(0o600)).expect("restricts");
}

/// Returns a text as `>` writes it in Windows PowerShell.
fn utf16(text: &str) -> Vec<u8> {
    let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Returns a text in the forms that editors save.
fn saved(text: &str) -> Vec<Vec<u8>> {
    let crlf = text.replace('\n', "\r\n");
    let mut forms = vec![
        format!("\u{feff}{}", crlf.trim_end()).into(),
        text.replace('\n', "\r").into(),
        utf16(text),
        text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    let windows_1252 = crlf.chars().map(|c| u8::try_from(c).ok());
    forms.extend(windows_1252.collect::<Option<Vec<u8>>>());
    forms
}

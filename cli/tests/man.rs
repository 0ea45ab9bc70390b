//! `souverain man`: prints one page, or writes a page for each command.

use crate::souverain::Sandbox;

#[test]
fn prints_manual_page() {
    let page = Sandbox::empty().ok(&["man"]);
    assert!(page.contains(".TH souverain 1"), "{page}");
    assert!(page.contains("Exit codes"), "{page}");
}

#[test]
fn writes_a_manual_page_for_each_command() {
    let sandbox = Sandbox::empty();
    sandbox.ok(&["man", "pages"]);
    for name in ["souverain", "souverain-export", "souverain-car-import"] {
        let page = sandbox.read(&format!("pages/{name}.1"));
        assert!(page.contains(".SH NAME"), "{name}");
    }
}

#[test]
fn reports_why_it_cannot_write() {
    let sandbox = Sandbox::empty();
    sandbox.write("file", "");
    sandbox
        .run(&["man", "file"])
        .exited(1, "Error: cannot write manual pages to file\nCaused by: ");
}

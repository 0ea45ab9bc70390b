//! `souverain reader`: writes the page that `agent/web/build` has made.

use crate::souverain::Sandbox;

#[test]
fn writes_the_built_page_without_a_home() {
    let built = concat!(env!("CARGO_MANIFEST_DIR"), "/../agent/web/dist/reader.html");
    let built = std::fs::read_to_string(built).expect("`agent/web/build` has run");
    let sandbox = Sandbox::empty();
    assert_eq!(sandbox.ok(&["reader", "page.html"]).trim(), "page.html");
    assert!(sandbox.read("page.html") == built);
    assert!(sandbox.ok(&["reader", "-"]).trim() == built.trim());
}

#[test]
fn replaces_no_file() {
    let sandbox = Sandbox::empty();
    sandbox.write("notes.html", "mine");
    (sandbox.run(&["reader", "notes.html"])).exited(1, "Error: notes.html already exists");
    assert_eq!(sandbox.read("notes.html"), "mine");
}

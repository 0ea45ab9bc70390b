//! Typed sources and targets of the library.

use std::ffi::OsString;

use operations::{Error, Session, Silent, Source, Target, export, restore, types::Engine};

use crate::souverain::{Sandbox, sandbox_with_tree};

#[test]
fn restores_each_source_to_its_target() -> Result<(), Error> {
    let sandbox = sandbox_with_tree();
    sandbox.write("tree/note", "hello");
    sandbox.sqlite("shop", "CREATE TABLE t (n); INSERT INTO t VALUES (7)");
    let session = Session::open(sandbox.home(), Silent)?;
    let sources = [
        Source::path(sandbox.path("tree")),
        Source::tables(&Engine::SQLITE, sandbox.path("shop"))?,
    ];
    export::run(&session, &export::Options::new(sources), &mut |_| Ok(()))?;

    let files = Target::path(sandbox.path("a=b")).for_source("tree")?;
    let database = Target::tables(&Engine::SQLITE, sandbox.path("copy"))?.for_source("shop")?;
    let mut options = restore::Options::new("latest".parse().expect("a name"), files);
    options.into.push(database.into());
    restore::prepare(&session, &options)?.apply()?;
    assert_eq!(sandbox.read("a=b/note"), "hello");
    assert_eq!(sandbox.sqlite("copy", "SELECT n FROM t").trim(), "7");
    Ok(())
}

#[test]
fn path_that_looks_like_something_else_stays_a_path() {
    let sandbox = Sandbox::new();
    for name in ["-", "sqlite:a", "env:A", "a=b", "~"] {
        let path = sandbox.path(name);
        sandbox.write(name, name);
        let cid = sandbox.ok(&[OsString::from("export"), Source::path(name).into()]);
        std::fs::remove_file(&path).expect("removes");
        sandbox.ok(&[
            OsString::from("import"),
            cid.into(),
            "--into".into(),
            Target::path(name).into(),
        ]);
        assert_eq!(sandbox.read(&format!("{name}/{name}")), name);
    }
}

#[test]
fn other_kinds_have_the_form_of_the_command_line() -> Result<(), Error> {
    assert_eq!(OsString::from(Source::stdin()), "-");
    assert_eq!(OsString::from(Source::variable("URL")), "env:URL");
    assert_eq!(OsString::from(Target::bucket("s3://a/b")?), "s3://a/b");
    assert_eq!(OsString::from(Target::path("")), "");
    Ok(())
}

#[test]
fn refuses_values_of_another_kind_without_repeating_them() {
    for error in [
        Source::server("postgres//ada:hunter2@db/shop").err(),
        Source::tables(&Engine::POSTGRES, "hunter2").err(),
        Target::bucket("hunter2").err(),
        Target::path("a").for_source("b=hunter2").err(),
        Target::path("a").for_source("").err(),
    ] {
        let error = error.expect("is refused");
        assert!(error.is_usage() && !format!("{error:?}").contains("hunter2"));
    }
}

use super::*;

fn timer(home: &str) -> Timer {
    Timer {
        name: "test-1".to_owned(),
        words: words(&["/bin/a b", "--home", home, "sync"]),
        minute: 7,
        mark: "Ours".to_owned(),
    }
}

fn text(system: System, home: &str) -> io::Result<String> {
    let folder = PathBuf::from("timers");
    let files = Scheduler { system, folder }.files(&timer(home))?;
    Ok(files.into_iter().map(|(_, text)| text).collect())
}

#[test]
fn each_system_runs_hourly_catches_up_and_keeps_paths_as_text() {
    let home = r"D:\R&D <50%> $x\";
    for (system, expected) in [
        (
            System::Linux,
            [
                r#"ExecStart="/bin/a b" --home "D:\\R&D <50%%> $$x\\" sync"#,
                "*:07:00",
                "Persistent=true",
            ],
        ),
        (
            System::MacOs,
            [
                r"<string>D:\R&amp;D &lt;50%&gt; $x\</string>",
                "<integer>7<",
                "StartCalendarInterval",
            ],
        ),
        (
            System::Windows,
            [
                r#">--home "D:\R&amp;D &lt;50%&gt; $x\\" sync<"#,
                "T00:07:00",
                "<StartWhenAvailable>true",
            ],
        ),
    ] {
        let text = text(system, home).expect("describes");
        assert!(expected.iter().all(|part| text.contains(part)), "{text}");
    }
}

#[test]
fn path_that_would_be_misread_is_refused() {
    assert!(text(System::Windows, r"C:\%PATH%").is_err());
    assert!(text(System::Linux, "/a\nExecStart=/b").is_err());
}

#[test]
fn written_timer_is_found_by_its_prefix() {
    for system in [System::Linux, System::MacOs, System::Windows] {
        let root = tempfile::tempdir().expect("creates");
        let folder = root.path().to_owned();
        let scheduler = Scheduler { system, folder };
        for (path, text) in scheduler.files(&timer("é")).expect("describes") {
            scheduler.write(&path, &text).expect("writes");
        }
        let [(name, text)] = &scheduler.list("test-").expect("lists")[..] else {
            panic!("not one timer on {system:?}");
        };
        assert!(name == "test-1" && text.contains(" Ours") && text.contains('é'));
        assert!(scheduler.list("other-").expect("lists").is_empty());
        scheduler.delete_files(name).expect("deletes");
        assert_eq!(root.path().read_dir().expect("lists").count(), 0);
    }
}

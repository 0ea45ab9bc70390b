use super::*;

#[test]
fn refuses_many_tiny_elements() {
    let mut manifest = example();
    manifest.streams[1].meta.keys.unique = vec![Vec::new(); ELEMENTS_MAX];
    let text = manifest.encode();
    assert!(text.len() < MANIFEST_SIZE_MAX);
    let parsed = Manifest::parse(text.as_bytes());
    assert!(matches!(parsed, Err(ManifestError::TooLarge)));
}

pub(crate) fn example() -> Manifest {
    let table = StreamMeta {
        source: 1,
        kind: StreamKind::Table,
        name: "orders".into(),
        head: 0,
        tail: 0,
        bytes: 900,
        rows: Some(7),
        columns: vec![Column {
            name: "id".into(),
            native_type: "INTEGER".into(),
            ..Column::default()
        }],
        keys: TableKeys {
            primary: vec!["id".into()],
            ..TableKeys::default()
        },
        content: "ab".repeat(32),
    };
    let tree = StreamMeta {
        source: 0,
        kind: StreamKind::Tree,
        name: "photos".into(),
        rows: None,
        columns: vec![],
        keys: TableKeys::default(),
        ..table.clone()
    };
    Manifest {
        snapshot: SnapshotMeta {
            created: "2026-01-02T03:04:05Z".into(),
            mode: Mode::Portable,
            node: "12D3KooW".into(),
            program: "souverain 0.1.0".into(),
            session: "0190".into(),
            key: "cd".repeat(32),
            tags: vec!["nightly".into()],
        },
        sources: vec![
            SourceMeta::new(Engine::TREE, "photos"),
            SourceMeta::new(Engine::SQLITE, "shop"),
        ],
        streams: vec![
            Stream {
                file: "0-photos.tar".into(),
                meta: tree,
                lists: vec![ListRef {
                    block: [1; 32],
                    len: 10,
                    extents: 1,
                    bytes: 900,
                    format: Format::V2,
                }],
                index: vec![ListRef {
                    block: [3; 32],
                    len: 11,
                    extents: 2,
                    bytes: 90,
                    format: Format::V2,
                }],
            },
            Stream {
                file: "1-shop.sql".into(),
                meta: table,
                lists: vec![ListRef {
                    block: [2; 32],
                    len: 10,
                    extents: 1,
                    bytes: 900,
                    format: Format::V2,
                }],
                index: vec![],
            },
        ],
    }
}

#[test]
fn round_trips() {
    let manifest = example();
    assert_eq!(
        Manifest::parse(manifest.encode().as_bytes()).expect("own"),
        manifest
    );
}

#[test]
fn each_version_has_one_form_of_a_fact() {
    let with = |version: &str, members: &str| {
        let text = example().encode().replace("manifest 3", version);
        let text = text.replacen(
            r#""name":"shop""#,
            &format!(r#""name":"shop",{members}"#),
            1,
        );
        Manifest::parse(text.as_bytes()).ok()
    };
    let sentences =
        r#""warnings":["the operator withholds tables: [\"\",[\"a\"],0]","and 2 more"]"#;
    let typed = r#""warnings":[{"kind":{"more":2},"text":"and 2 more"}],"omissions":[{"kind":"tables","name":"","items":["a"],"count":0}]"#;

    let old = with("manifest 2", sentences).expect("is valid");
    assert!(old.encode().contains(typed));
    assert_eq!(with("manifest 3", typed), Some(old));
    assert_eq!(
        with("manifest 2", typed).or(with("manifest 3", sentences)),
        None
    );
}

#[test]
fn rejects_what_it_would_not_write() {
    let good = example().encode();
    let replaced = |from: &str, to: &str| {
        assert!(good.contains(from), "{from}");
        good.replacen(from, to, 1)
    };
    let bad = [
        String::new(),
        good.trim_end().to_owned(),
        format!("{good}\n"),
        format!("{good}junk\n"),
        replaced("snapshot {", "snapshot  {"),
        replaced("stream 0 ", "stream 1 "),
        replaced("\"source\":1", "\"source\":2"),
        replaced("\"rows\":7,", ""),
        replaced("\"head\":0", "\"head\":901"),
        replaced("0-photos.tar", "../photos"),
        replaced("0-photos.tar", ".photos"),
        replaced("0-photos.tar", "a/b"),
        replaced("0-photos.tar", "load.sh"),
        replaced("0-photos.tar", "1-shop.sql.part"),
        replaced("0-photos.tar", "1-shop.sql"),
        replaced("\"bytes\":900", "\"bytes\":901"),
        replaced("\"kind\":\"tree\"", "\"kind\":\"device\""),
        replaced("\"engine\":\"sqlite\"", "\"engine\":\"sqlite\",\"new\":1"),
        replaced("\"name\":\"shop\"", "\"name\":\"shop\",\"version\":\"\""),
        replaced(
            "\"bytes\":900",
            "\"bytes\":900,\"columns\":[{\"name\":\"a\",\"type\":\"b\"}]",
        ),
        replaced(" 10 1 900\n", " 010 1 900\n"),
        replaced(" 10 1 900\n", " 10 1 900 1\n"),
        replaced("portable", "public"),
        replaced("\"nightly\"", "\"a/b\""),
        replaced("\"nightly\"", "\"nightly\",\"nightly\""),
        replaced("cdcd", "CDCD"),
        replaced("cdcd", "cd"),
        replaced("\"kind\":\"tree\"", "\"kind\":\"before\""),
    ];
    for text in bad {
        assert!(Manifest::parse(text.as_bytes()).is_err(), "{text}");
    }
    let old = replaced("manifest 3", "manifest 1");
    assert!(matches!(
        Manifest::parse(old.as_bytes()),
        Err(ManifestError::InvalidSnapshot)
    ));
    let later = replaced("manifest 3", "manifest 4");
    assert!(matches!(
        Manifest::parse(later.as_bytes()),
        Err(ManifestError::FutureVersion)
    ));
}

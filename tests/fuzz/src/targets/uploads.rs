//! A pattern for uploads and, after a newline, the value of its columns.

use owners::tenant::FilePattern;

pub(crate) fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let (pattern, value) = text.split_once('\n').unwrap_or((&text, ""));
    if let Ok(pattern) = pattern.parse::<FilePattern>() {
        drop(pattern.paths(value));
    }
    let folders: FilePattern = "{t.c|url=/}/**".parse().expect("is not empty");
    for path in folders.paths(value) {
        let mut names = path.trim_end_matches('/').split('/');
        assert!(
            names.all(|name| !matches!(name, "" | "." | "..")),
            "a value names no folder above its own"
        );
    }
}

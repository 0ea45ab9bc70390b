//! Any JSON file that an import takes is written again as a file without edits, and that one is written again unchanged.

use std::io::Cursor;

use connectors::document::{self, Edits, FileSource};

use snapshot::progress::Progress;

pub(crate) fn run(bytes: &[u8]) {
    if let Some(first) = rewritten(bytes, Edits::Accept) {
        assert!(rewritten(&first, Edits::Refuse) == Some(first));
    }
}

fn rewritten(bytes: &[u8], edits: Edits) -> Option<Vec<u8>> {
    let input = Box::new(Cursor::new(bytes.to_vec()));
    let mut source = FileSource::open(input, "memory".to_owned(), None, edits).ok()?;
    let (engine, origin) = (source.engine().clone(), source.origin().clone());
    let (mut out, progress) = (Vec::new(), Progress::default());
    let written = document::write(&mut &mut source, (&engine, &origin), &mut out, &progress);
    written.ok()?.expect("a vector takes all bytes");
    Some(out)
}

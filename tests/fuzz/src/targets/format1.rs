//! Manifests, lists and tar archives of snapshot format 1.

use protocol::{format1::parse_list, manifest::Manifest, paths::PathEntry};
use snapshot::format1::ArchiveReader;

pub(crate) fn run(bytes: &[u8]) {
    if let Ok(manifest) = Manifest::parse(bytes) {
        assert_eq!(manifest.encode().as_bytes(), bytes);
    }
    if let Ok(extents) = parse_list(bytes) {
        let lines = bytes.split_inclusive(|&byte| byte == b'\n');
        assert_eq!(extents.len(), lines.clone().count());
        for (extent, line) in extents.iter().zip(lines) {
            let start = format!("{} {} ", extent.segment.cid(), extent.len);
            assert!(line.starts_with(start.as_bytes()));
        }
    }
    let (mut archive, mut len) = (ArchiveReader::new(bytes), 0);
    while let Ok(Some((entry, headers))) = archive.next_entry() {
        assert!(bytes[len..].starts_with(headers));
        len += usize::try_from(entry.tar_len).expect("it is part of the input");
        let mut line = Vec::new();
        entry.write(&mut line);
        assert_eq!(PathEntry::parse(&line).ok(), Some(entry));
    }
}

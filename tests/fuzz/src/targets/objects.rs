//! Listings of buckets: each key gets a path that stays in its tree, and that leads back to the key.

use connectors::files::bucket::names::{beside_directory, is_path_of, path_of};
use holders::copies::Objects;

pub(crate) fn run(bytes: &[u8]) {
    let listed = Objects::parse_page(bytes).unwrap_or_default().objects;
    let keys = listed.into_iter().map(|(key, _)| key);
    for key in keys.chain([String::from_utf8_lossy(bytes).into()]) {
        for path in [path_of(&key).into(), beside_directory(&path_of(&key))] {
            let is_name = |name: &str| !matches!(name, "" | "." | "..") && name.len() <= 255;
            assert!(path.split('/').all(is_name) && !path.contains('\0'));
            assert!(is_path_of(&path, &key));
        }
    }
}

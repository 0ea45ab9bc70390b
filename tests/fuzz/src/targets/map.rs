//! The map of a database.

pub(crate) fn run(input: &[u8]) {
    let _ = owners::map::Map::parse(&String::from_utf8_lossy(input), "map.toml".as_ref());
}

//! Finds and reads the text of `plans.toml`.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use toml_edit::Document;

use crate::Error;

/// Maximum size of the file in bytes.
pub const SIZE_MAX: usize = 1 << 20;

/// Returns the path of the file with the plans of a home.
pub fn path(home: &Path) -> PathBuf {
    home.join("plans.toml")
}

/// Returns the text of the file, or an empty one if there is no file.
pub fn text(path: &Path) -> Result<String, Error> {
    match File::open(path).and_then(|file| protocol::text::read(file, SIZE_MAX)) {
        Ok(text) => Ok(text.to_string()),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        Err(cause) => Err(Error::cannot_read(path, &cause)),
    }
}

/// Returns the sources that the plans name. A damaged file names none.
pub(crate) fn sources(home: &Path) -> Vec<String> {
    let plans = text(&path(home))
        .ok()
        .and_then(|text| Document::parse(text).ok());
    let plans = plans.iter().flat_map(|plans| plans.iter());
    let values = plans.filter_map(|(_, plan)| plan.get("sources")?.as_value());
    let items = values.flat_map(|value| value.as_array().into_iter().flatten().chain([value]));
    items
        .filter_map(|item| item.as_str().map(str::to_owned))
        .collect()
}

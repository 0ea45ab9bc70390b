//! Names of files: their bytes, and the names that a system cannot hold.

use std::{borrow::Cow, ffi::OsStr, path::Path};

/// False on Windows, where only an administrator may create symbolic links.
pub const HAS_LINKS: bool = cfg!(unix);

/// True where the usual file systems take names that differ only in case for the same.
pub const OFTEN_IGNORE_CASE: bool = !cfg!(target_os = "linux");

/// Names that open a device on Windows, with any extension and in any directory.
const DEVICES: [&str; 6] = ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"];
const VERBATIM: &str = r"\\?\";
/// Maximum length of a name on Windows, in units of UTF-16.
const WINDOWS_LEN_MAX: usize = 255;

/// Returns the text with these bytes. The reverse is [`OsStr::as_encoded_bytes`].
///
/// Windows has only names in Unicode. There, other bytes give a name that no file can have.
#[must_use]
pub fn os_str(bytes: &[u8]) -> &OsStr {
    #[cfg(unix)]
    return std::os::unix::ffi::OsStrExt::from_bytes(bytes);
    #[cfg(windows)]
    return OsStr::new(str::from_utf8(bytes).unwrap_or("<not Unicode>"));
}

/// Works like [`os_str`].
#[must_use]
pub fn path(bytes: &[u8]) -> &Path {
    Path::new(os_str(bytes))
}

/// Returns a text with its canonical paths as people write them. Those of Windows begin with `\\?\`.
#[must_use]
pub fn with_plain_paths(text: &[u8]) -> Cow<'_, [u8]> {
    match cfg!(windows).then(|| str::from_utf8(text)) {
        Some(Ok(text)) if text.contains(VERBATIM) => without_verbatim(text).into_bytes().into(),
        _ => text.into(),
    }
}

fn without_verbatim(text: &str) -> String {
    let mut parts = text.split(VERBATIM);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |plain, part| {
        match (part.strip_prefix(r"UNC\"), part.as_bytes()) {
            (Some(share), _) => format!(r"{plain}\\{share}"),
            (None, [_, b':', b'\\', ..]) => plain + part,
            _ => plain + VERBATIM + part,
        }
    })
}

/// Returns true for a canonical path of Windows on Unix, and the reverse.
#[must_use]
pub fn is_of_other_system(path: &str) -> bool {
    path.starts_with(if cfg!(windows) { "/" } else { VERBATIM })
}

/// Returns false if this system would refuse or misread a name, on any of its file systems.
#[must_use]
pub fn is_storable(name: &[u8]) -> bool {
    cfg!(unix) || fits_windows(name)
}

/// Returns true if Windows stores a name as it is, and takes it for neither a path, a stream nor a device.
#[must_use]
pub fn fits_windows(name: &[u8]) -> bool {
    let Ok(name) = str::from_utf8(name) else {
        return false;
    };
    !name.is_empty()
        && !name.contains(|one: char| one < ' ' || r#"<>:"/\|?*"#.contains(one))
        && !name.ends_with(['.', ' '])
        && !is_device(name)
        && name.encode_utf16().count() <= WINDOWS_LEN_MAX
}

fn is_device(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default();
    let stem = stem.trim_end_matches(' ').to_ascii_uppercase();
    let number = stem.strip_prefix("COM").or(stem.strip_prefix("LPT"));
    DEVICES.contains(&stem.as_str())
        || number.is_some_and(|one| one.chars().count() == 1 && "0123456789¹²³".contains(one))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drives_and_shares_are_shown_without_their_prefix() {
        let shown = without_verbatim(r"in \\?\C:\a and \\?\UNC\nas\b, not \\?\c");
        assert_eq!(shown, r"in C:\a and \\nas\b, not \\?\c");
    }

    #[test]
    fn windows_holds_no_devices_paths_streams_or_trailing_dots() {
        let long = "a".repeat(256);
        for name in [
            "",
            ".",
            "..",
            "CON",
            "con.txt",
            "Nul .tar.gz",
            "COM1",
            "lpt²",
            "a:b",
            "C:",
            r"a\b",
            "a/b",
            "a.",
            "a ",
            "a?",
            "a\n",
            &long,
        ] {
            assert!(!fits_windows(name.as_bytes()), "{name:?}");
        }
        assert!(!fits_windows(b"caf\xe9"));
        let wide = "é".repeat(255);
        for name in ["a", ".a", "CONTRACT", "COM", "COM12", "a.con", " a", &wide] {
            assert!(fits_windows(name.as_bytes()), "{name:?}");
        }
    }
}

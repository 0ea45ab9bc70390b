//! Download of the portal: a ZIP file gives its erasures or an error, and never passes for a plain CAR file.

use std::io::Write;

use operations::portal_zip;

pub(crate) fn run(bytes: &[u8]) {
    let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
    file.write_all(bytes).expect("room for the input");
    let path = file.path();
    let erasures = portal_zip::erasures(path);
    assert_eq!(matches!(erasures, Ok(None)), !portal_zip::is_zip(path));
    let errors = [
        erasures.err(),
        portal_zip::open_car(path).err(),
        portal_zip::check_other_members(path).err(),
    ];
    assert!(errors.iter().flatten().all(|error| !error.is_usage()));
}

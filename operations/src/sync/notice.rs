//! Tells the user on the desktop that the deliveries need attention.

use std::{fs, path::PathBuf, time::Duration};

use snapshot::clock::now_ms;
use system::{access, notices, users};

use crate::{Error, Session, status, text::Printable};

/// Time after which the same notice is shown again.
const REPEAT: Duration = Duration::from_secs(12 * 3600);
/// Windows shows no more characters.
const LEN_MAX: usize = 250;

/// Shows a notice if `status` would fail, and then returns that error. A server that is away for less than its promise gives none.
pub fn notify_of_problem(session: &Session) -> Result<(), Error> {
    let report = status::run(session, &status::Options::default(), &mut |_| Ok(()));
    let memory = memory(session);
    let Some(problem) = report.map_or_else(Some, |report| report.problem) else {
        let _may_be_missing = memory.map(fs::remove_file);
        return Ok(());
    };
    let text = Printable(problem.message()).to_string();
    // The file names no tenant.
    let digest = blake3::hash(text.as_bytes()).to_string();
    let remembered = memory
        .as_ref()
        .and_then(|path| fs::read_to_string(path).ok());
    let shown = remembered.and_then(|line| line.strip_prefix(&digest)?.trim().parse::<u64>().ok());
    let now = now_ms();
    if shown.is_none_or(|shown| Duration::from_millis(now.abs_diff(shown)) >= REPEAT) {
        match (notices::show(&format!("{text:.LEN_MAX$}")), memory) {
            (Err(cause), _) => {
                session.caution("no-notice", format!("cannot show a notice: {cause}"))?
            }
            (Ok(()), Some(path)) => {
                // After a failure, the notice only comes more often.
                let _ = access::create_private_directories(path.parent().unwrap_or(&path))
                    .and_then(|()| fs::write(&path, format!("{digest} {now}\n")));
            }
            (Ok(()), None) => {}
        }
    }
    Err(problem)
}

/// Returns the file with the last notice. It is outside the home, which may be the thing that is damaged.
fn memory(session: &Session) -> Option<PathBuf> {
    let home = std::path::absolute(session.home().ok()?).ok()?;
    let digest = blake3::hash(home.as_os_str().as_encoded_bytes()).to_string();
    Some(users::cache_folder()?.join(format!("souverain-notices/{digest:.16}")))
}

//! Tells the user on the desktop that the deliveries need attention.

use std::{fs, path::PathBuf, time::Duration};

use common::{Error, Session, text::Printable};
use snapshot::clock::now_ms;
use system::{access, notices, users};

use crate::status;

/// Time after which the same notice is shown again.
const REPEAT: Duration = Duration::from_secs(12 * 3600);
/// Windows shows no more characters.
const LEN_MAX: usize = 250;

/// Shows a notice if `status` would fail, and then returns that error. A server that is away for less than its promise gives none.
///
/// A warning of lost data or of a useless identity also gives a notice, but no error.
pub fn notify_of_problem(session: &Session) -> Result<(), Error> {
    let report = status::run(session, &status::Options::default(), &mut |_| Ok(()));
    let concerns = report.and_then(|report| report.problem.map_or(Ok(report.concerns), Err));
    match concerns.as_deref() {
        Err(problem) => {
            let text = Printable(problem.message()).to_string();
            show(session, &text, &text)?;
        }
        Ok([only]) => show(session, &only.cause, &only.text)?,
        Ok(all @ [first, ..]) => {
            let causes = String::from_iter(all.iter().map(|one| one.cause.as_str()));
            let text = format!(
                "`souverain status` has {} warnings; the first: {}",
                all.len(),
                first.text
            );
            show(session, &causes, &text)?;
        }
        Ok([]) => {
            let _may_be_missing = memory(session).map(fs::remove_file);
        }
    }
    concerns.map(drop)
}

/// Shows nothing if the last notice is recent, and had the same cause.
fn show(session: &Session, cause: &str, text: &str) -> Result<(), Error> {
    let memory = memory(session);
    // The file names no tenant.
    let digest = blake3::hash(cause.as_bytes()).to_string();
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
    Ok(())
}

/// Returns the file with the last notice. It is outside the home, which may be the thing that is damaged.
fn memory(session: &Session) -> Option<PathBuf> {
    let home = std::path::absolute(session.home().ok()?).ok()?;
    let digest = blake3::hash(home.as_os_str().as_encoded_bytes()).to_string();
    Some(users::cache_folder()?.join(format!("souverain-notices/{digest:.16}")))
}

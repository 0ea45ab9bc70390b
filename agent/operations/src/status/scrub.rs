//! Lists damaged snapshots that a holder could repair, and those that the scrubber could not: also old ones and those of others.

use common::{Error, ErrorCode, Session};
use holders::{copies::Settings, repair::unrepaired};
use snapshot::{catalog, home::Home};

use super::{Event, OnEvent};

/// Reports each damaged snapshot, and returns the error for the first.
pub(super) fn report(
    session: &Session,
    home: &Home,
    on_event: OnEvent<'_>,
) -> Result<Option<Error>, Error> {
    let mut damaged = unrepaired(home.path())?;
    if !Settings::names(home.path())?.is_empty() {
        let listed = catalog::listed(&session.open_store_to_read("status")?)?;
        damaged.extend(
            listed
                .iter()
                .filter(|one| one.is_damaged)
                .map(|one| (one.root, false)),
        );
        damaged.sort();
        damaged.dedup();
    }
    for &(root, held) in &damaged {
        on_event(Event::Damaged { root, held })?;
    }
    Ok(damaged.first().map(|(root, _)| {
        Error::failed(format!("{root} is damaged")).with_code(ErrorCode::Damaged)
            .with_hint("`souverain verify --all --repair` fetches the damaged blocks from holders, and shows errors")
    }))
}

//! Finds and repairs edits in live copies.

use common::{Error, ErrorCode, Session, text::Printable};
use delivery::{
    live_copy::{LiveCopies, Lock},
    subscription,
};

use super::{
    OnReport, Outcome, Report, database, folder, keep_first, lock,
    target::{Deliveries, Target},
    update::{Writer, refuse_older},
};

/// Compares each live copy of the home with the delivery that it has. Goes on after a failure.
pub fn verify(session: &Session, repairs: bool, on_report: OnReport<'_>) -> Result<(), Error> {
    let home = &session.open_home()?;
    let mut first = Ok(());
    let mut has_any = false;
    for mut subscription in subscription::list(home.path())? {
        let _lock = lock(session, home, &subscription, Lock::State)?;
        subscription.reload(home.path())?;
        let deliveries = &Deliveries::read(session, home, &subscription)?;
        let mut live = LiveCopies::read(home.path(), &subscription)?;
        for (index, copy) in live.copies.clone().iter().enumerate() {
            has_any = true;
            let name = Printable(&copy.target);
            let explain =
                |error: Error| error.within(format!("cannot verify the live copy {name}"));
            let plans = copy.plans(&subscription);
            if plans.is_empty() {
                keep_first(session, &mut first, Err(explain(behind())))?;
            }
            for plan in plans {
                let mut writer = Writer {
                    target: Target {
                        deliveries,
                        copy,
                        plan,
                    },
                    live: &mut live,
                    index,
                };
                let done = check(&mut writer, repairs).map_err(explain).and_then(|report| {
                    on_report(&report)?;
                    if report.outcome != Outcome::Edited {
                        return Ok(());
                    }
                    Err(Error::unverified(format!("the live copy {name} was edited"))
                        .with_hint("`souverain verify --live-copies --repair` overwrites these edits, and deletes the added rows"))
                });
                session.stop_if_interrupted()?;
                keep_first(session, &mut first, done)?;
            }
        }
    }
    if !has_any {
        return Err(Error::failed("this home has no live copy")
            .with_code(ErrorCode::NotFound)
            .with_hint("`souverain subscribe --into TARGET` adds one"));
    }
    first
}

fn check(writer: &mut Writer<'_>, repairs: bool) -> Result<Report, Error> {
    let target = writer.target;
    let deliveries = target.deliveries;
    let stamp = writer.stamp()?;
    let held = writer.held(stamp.as_ref()).ok_or_else(behind)?;
    if let Some(stamp) = &stamp {
        refuse_older(deliveries, stamp, held)?;
    }
    let mut report = target.report(held, Outcome::Edited);
    if repairs {
        report = writer.write(held, None, Outcome::Repaired)?;
    } else {
        // The rest of an update is nobody's edit.
        let is_whole = match &stamp {
            Some(stamp) => stamp.erasures == deliveries.erasures,
            None => writer.position().is_at(held.seq, &deliveries.erasures),
        };
        if !is_whole {
            return Err(behind());
        }
        if target.is_folder() {
            folder::verify(target, &mut report)?;
        } else {
            database::verify(target, &deliveries.open(held)?, &mut report)?;
        }
    }
    if report.differing == 0 {
        report.outcome = Outcome::Verified;
    }
    writer.record(|position| position.is_edited = report.outcome == Outcome::Edited)?;
    Ok(report)
}

fn behind() -> Error {
    Error::failed("it lacks a whole delivery of this home, or the newest erasures")
        .with_hint("`souverain sync` updates it")
}

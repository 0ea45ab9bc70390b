//! Updates and checks the mirrors of hosted tenants between two rounds.

use delivery::{
    mirror::{self, Faults, Publisher},
    roster::Roster,
    rounds::RoundLog,
    state::{self, Extent},
};
use holders::copies::{Depth, Settings};
use snapshot::{home::Home, name::Name};

use super::shared;
use crate::{Error, ErrorCode, Session};

pub struct Mirrors {
    publisher: Publisher,
    /// Holders that are left with an earlier state of the server, each with the reason.
    outdated: Vec<(Name, String)>,
}

impl Mirrors {
    /// Sends the state first: a server that is recovered from an older state than its mirrors would fork their logs.
    pub fn prepare(session: &Session, server: &Home) -> Result<Self, Error> {
        let mut outdated = state::save(session.caller(server), Extent::Changes)?;
        let copies = state::last_copies(server.path());
        outdated.retain(|(name, _)| {
            copies
                .get(name.as_str())
                .is_none_or(|copy| copy.time_ms.is_some())
        });
        Ok(Self {
            publisher: Publisher::new(RoundLog::open(server.path()).ok().flatten()),
            outdated,
        })
    }

    /// Does nothing for a holder that is no mirror.
    pub fn update(
        &self,
        session: &Session,
        tenant: &str,
        name: &Name,
        depth: Depth,
    ) -> Result<Faults, Error> {
        let home = &session.open_home()?;
        let holder = &Settings::find(home.path(), name)?;
        if !is_mirror(session, home, holder)? {
            return Ok(Faults::default());
        }
        if let Some((_, problem)) = self.outdated.iter().find(|(holder, _)| holder == name)
            && !shared::is_overridden(home, name)
        {
            return Err(Error::failed(problem).within("it lacks the present state of the server"));
        }
        Ok(self
            .publisher
            .publish(session.caller(home), tenant, holder, depth)?)
    }

    /// Reads back all files of a mirror, and brings it up to date. Fails if a file was damaged, also if it is replaced.
    pub(super) fn test(&self, session: &Session, tenant: &str, name: &Name) -> Result<(), Error> {
        let faults = self
            .update(session, tenant, name, Depth::All)
            .map_err(|error| error.within(format!("cannot update the mirror at {name}")))?;
        let error = if let Some(file) = faults.lost.first() {
            Error::unverified(format!("the mirror at {name} cannot serve a new node: its file {file} is lost, also on the server"))
                .with_hint("run the plan again; `souverain status` says if erasures are lost")
        } else if let Some(file) = faults.replaced.first() {
            Error::unverified(format!("the mirror at {name} had lost or damaged files, such as {file}; it is complete again"))
                .with_hint("find out why")
        } else {
            return Ok(());
        };
        Err(error.with_code(ErrorCode::Damaged))
    }
}

/// Tests the mirror at a holder, if the home of the session is that of a hosted tenant.
pub(super) fn test_if_hosted(
    session: &Session,
    home: &Home,
    holder: &Settings,
) -> Result<(), Error> {
    if tlog::hosted::is_hosted(home.path())
        && is_mirror(session, home, holder)?
        && let Some((roster, tenant)) = Roster::of_hosted(home.path())?
    {
        Mirrors::prepare(session, &Home::open(roster.home())?)?.test(
            session,
            &tenant,
            &holder.name,
        )?;
    }
    Ok(())
}

fn is_mirror(session: &Session, home: &Home, holder: &Settings) -> Result<bool, Error> {
    Ok(mirror::is_mirror(
        home.path(),
        holder,
        &session.account(home).history()?,
    )?)
}

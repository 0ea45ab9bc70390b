//! `copy test` in the home of a server: checks its own copies and those of each tenant, with one result for each holder.

use std::{collections::BTreeMap, path::Path};

use delivery::{
    roster::{Cause, Tenant},
    state::Extent,
};
use holders::copies::{Address, Records, Settings};
use snapshot::{catalog, home::Home, name::Name};

use super::{
    Event, OnEvent, for_each_holder,
    mirrors::Mirrors,
    open, planned, send_wanted, shared,
    test::{Checked, Options, check, no_holders, test_holder, verdict},
};
use crate::{
    Error, Session,
    hosted::{Failures, Hosted, Needs},
    server_state,
};

/// Settings that are the same for all tenants.
struct Test<'a> {
    options: &'a Options,
    server: &'a Path,
    /// Plans, each with a holder that must have its deliveries.
    planned: &'a [(String, Name)],
    /// Holders that did not answer in the server's own test. Without this list, each tenant would wait for them again.
    silent: Vec<(Address, Error)>,
}

/// Result for one tenant.
#[derive(Default)]
struct Tested {
    checked: Vec<Checked>,
    /// Holders that have answered.
    reached: Vec<Name>,
    error: Option<Error>,
    /// Problems of the operator's holders, before the test and after it.
    before: Option<String>,
    after: Option<String>,
}

pub(super) fn run(
    session: &Session,
    home: &Home,
    hosted: &Hosted,
    options: &Options,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    let server = home.path();
    let has_holder = |tenant: &Tenant, name| Settings::find(&tenant.path, name).is_ok();
    for name in &options.names {
        if !hosted.tenants().any(|tenant| has_holder(tenant, name)) {
            Settings::find(server, name)?;
        }
    }
    // Unreadable plans must not prevent the check of the copies that exist.
    let planned = planned::holders(server);
    let mut test = Test {
        options,
        server,
        planned: planned.as_deref().unwrap_or_default(),
        silent: Vec::new(),
    };
    let mut sums = BTreeMap::new();
    let own = test.own_holders(session, home, &mut |event| match event {
        Event::Checked(checked) => {
            add(&mut sums, checked.clone());
            Ok(())
        }
        event => on_event(event),
    });
    let mut failures = Failures::default();
    let mut reached = BTreeMap::new();
    let step = session.step("checking");
    let work = |session: &Session, tenant: &Tenant| test.tenant(session, tenant);
    hosted.visit(session, Needs::Holders, work, |tenant, result| {
        let outcome = result.and_then(|tested| {
            tested.record(hosted, tenant);
            reached.insert(tenant.name.clone(), tested.reached);
            tested
                .checked
                .into_iter()
                .for_each(|one| add(&mut sums, one));
            tested.error.map_or(Ok(()), Err)
        });
        if let Err(error) = outcome {
            failures.add(&tenant.name, error);
        }
        Ok(())
    })?;
    drop(step);
    if own.is_ok() {
        server_state::send(session, server, Extent::All)?;
    }
    let mirrored = test.mirrors(session, hosted, &reached, &mut failures);
    for sum in sums.values_mut() {
        sum.failed.sort_by(|a, b| a.tenant.cmp(&b.tenant));
        on_event(Event::Checked(sum))?;
    }
    let of_tenants = failures.into_result("the check failed for");
    if let (Err(_), Err(error)) = (&own, &of_tenants) {
        session.warn("holder-failed", error)?;
    }
    own.and(of_tenants)
        .and(hosted.require_known())
        .and(planned)
        .and(mirrored)?;
    if sums.is_empty() {
        return Err(no_holders());
    }
    Ok(())
}

impl Test<'_> {
    fn wants(&self, name: &Name) -> bool {
        self.options.names.is_empty() || self.options.names.contains(name)
    }

    fn names(&self, home: &Home) -> Result<Vec<Name>, Error> {
        let all = Settings::names(home.path())?.into_iter();
        Ok(all.filter(|name| self.wants(name)).collect())
    }

    fn own_holders(
        &mut self,
        session: &Session,
        home: &Home,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let names = self.names(home)?;
        let holders = names.iter().map(|name| Settings::find(home.path(), name));
        for_each_holder(
            session,
            &holders.collect::<Result<Vec<_>, _>>()?,
            |settings| {
                test_holder(session, home, settings, self.options.depth(), on_event).inspect_err(
                    |error| {
                        if error.is_failure() && !matches!(settings.address, Address::Directory(_))
                        {
                            self.silent.push((settings.address.clone(), error.clone()));
                        }
                    },
                )
            },
        )
    }

    fn tenant(&self, session: &Session, tenant: &Tenant) -> Result<Tested, Error> {
        let home = &session.open_home()?;
        let mut tested = Tested {
            before: first_problem(home)?,
            ..Tested::default()
        };
        // The copies of a recovered home must arrive before their holder is replaced.
        let fetched = session.require_snapshots();
        shared::follow(session, home, self.server)?;
        tested.error = session
            .logged(|| self.add_planned(session, home, tenant))
            .err();
        for name in self.names(home)? {
            let mut sum = Checked {
                holder: name.to_string(),
                unchecked: 1,
                ..Checked::default()
            };
            let result = self.holder(session, home, &name, &mut |event| {
                if let Event::Checked(checked) = event {
                    sum = Checked {
                        tenants: Some(1),
                        ..checked.clone()
                    };
                }
                Ok(())
            });
            for failed in &mut sum.failed {
                failed.tenant = Some(tenant.name.clone());
            }
            tested.error = tested
                .error
                .or(self.judge(session, tenant, &name, result).err());
            tested.reached.extend((sum.unchecked == 0).then_some(name));
            tested.checked.push(sum);
        }
        tested.error = tested.error.or(fetched.err());
        tested.after = first_problem(home)?;
        Ok(tested)
    }

    /// Turns the failure of a tenant's own holder into a caution, unless the user has named it. The tenant can break it at any time.
    fn judge(
        &self,
        session: &Session,
        tenant: &Tenant,
        name: &Name,
        result: Result<(), Error>,
    ) -> Result<(), Error> {
        match result {
            Err(error)
                if self.options.names.is_empty() && Settings::is_of_tenant(&tenant.path, name) =>
            {
                session.caution("tenant-holder", error)
            }
            result => result,
        }
    }

    /// Tests the mirrors at the holders that each tenant has `reached`. This comes last, because the other checks add to the logs.
    fn mirrors(
        &self,
        session: &Session,
        hosted: &Hosted,
        reached: &BTreeMap<String, Vec<Name>>,
        failures: &mut Failures,
    ) -> Result<(), Error> {
        if reached.values().all(Vec::is_empty) {
            return Ok(());
        }
        let _step = session.step("checking");
        let mirrors = Mirrors::prepare(session, &session.open_home()?)
            .map_err(|error| error.within("cannot check the mirrors"))?;
        let work = |session: &Session, tenant: &Tenant| {
            let mut outcome = Ok(());
            for name in reached.get(&tenant.name).into_iter().flatten() {
                let tested = mirrors.test(session, &tenant.name, name);
                outcome = outcome.and(self.judge(session, tenant, name, tested));
            }
            outcome
        };
        hosted.visit(session, Needs::Holders, work, |tenant, result| {
            if let Err(error) = result {
                failures.add(&tenant.name, error);
            }
            Ok(())
        })
    }

    /// Gives a tenant the holders that its plans name and that it lacks, as after a move. They must get its deliveries.
    fn add_planned(&self, session: &Session, home: &Home, tenant: &Tenant) -> Result<(), Error> {
        let present = Settings::names(home.path())?;
        for (plan, name) in self.planned {
            let has_delivery = tenant.plan(plan).is_some_and(|one| one.cid.is_some());
            if !has_delivery || !tenant.is_served() || !self.wants(name) || present.contains(name) {
                continue;
            }
            self.require_answer(&Settings::find(self.server, name)?)?;
            let mut listed = catalog::listed(&session.open_store_to_read("copy")?)?;
            listed.retain(|one| one.record.tags.contains(plan) && !one.is_damaged);
            shared::provide(session, home, self.server, name)?;
            Records::update(home.path(), name, |records| {
                for one in &listed {
                    records.want(&one.root);
                }
            })?;
        }
        Ok(())
    }

    fn require_answer(&self, holder: &Settings) -> Result<(), Error> {
        let found = self
            .silent
            .iter()
            .find(|(address, _)| *address == holder.address);
        found.map_or(Ok(()), |(_, error)| Err(error.clone()))
    }

    fn holder(
        &self,
        session: &Session,
        home: &Home,
        name: &Name,
        on_event: OnEvent<'_>,
    ) -> Result<(), Error> {
        let settings = &shared::provide(session, home, self.server, name)?;
        self.require_answer(settings)?;
        let copier = &mut open(session, home, settings)?;
        // Pending copies come first, so that the check includes them.
        let sent = send_wanted(session, copier, settings, on_event);
        let is_intact = check(session, copier, settings, self.options.depth(), on_event)?;
        sent?;
        send_wanted(session, copier, settings, on_event)?;
        verdict(name, is_intact)
    }
}

impl Tested {
    fn record(&self, hosted: &Hosted, tenant: &Tenant) {
        for plan in tenant.plans.iter().filter(|_| tenant.is_served()) {
            match (&self.before, &self.after) {
                (_, Some(text)) => {
                    hosted
                        .roster
                        .record_fault(&tenant.name, plan, Cause::Holder, text.clone())
                }
                (Some(_), None) if self.error.is_none() => {
                    hosted
                        .roster
                        .record_repair(&tenant.name, plan, Cause::Holder)
                }
                (_, None) => {}
            }
        }
    }
}

fn first_problem(home: &Home) -> Result<Option<String>, Error> {
    let mut holders = Records::of_all(home.path())?;
    holders.retain(|(settings, _)| !Settings::is_of_tenant(home.path(), &settings.name));
    Ok(holders.iter().find_map(|(settings, records)| {
        Some(format!(
            "{} has no confirmed copy: {}",
            settings.name,
            records.first_problem()?.reason
        ))
    }))
}

fn add(sums: &mut BTreeMap<String, Checked>, one: Checked) {
    let sum = sums.entry(one.holder.clone()).or_default();
    sum.holder = one.holder;
    sum.intact += one.intact;
    sum.failed.extend(one.failed);
    *sum.tenants.get_or_insert(0) += one.tenants.unwrap_or(0);
    sum.unchecked += one.unchecked;
}

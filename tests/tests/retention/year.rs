//! Simulates nightly runs until each incident has happened. At its full size, it continues for a year.

use std::{collections::BTreeSet, env, fs};

use souverain_tests::{
    part,
    program::{Random, note},
};

use super::{Machine, first_line};

/// Each of these keeps ten good nights. Each recovery changes to the next.
const RULES: [&[&str]; 3] = [
    &["--keep-within", "10d"],
    &["--keep-daily", "10", "--keep-monthly", "3"],
    &["--keep-last", "10"],
];
/// Longest incident that still makes good snapshots. After a longer one, the rules rightly forget the state before it.
const GOOD_NIGHTS_MAX: u64 = 5;
/// `SOUVERAIN_SEED` chooses another year.
const SEED: u64 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Incident {
    SourceEmpty,
    SourceMissing,
    DiskUnplugged,
    SwitchedOff,
    ClockAhead(i64),
    /// The clock shows the same day in the past after each start.
    ClockReset,
    ClockBehind(i64),
    Reinstalled,
    /// The machine is lost while its source is empty.
    EmptyAndReinstalled,
    /// The machine is lost while its clock is behind.
    BehindAndReinstalled,
}

const INCIDENTS: [Incident; 12] = [
    Incident::SourceEmpty,
    Incident::SourceMissing,
    Incident::DiskUnplugged,
    Incident::SwitchedOff,
    Incident::ClockAhead(40),
    Incident::ClockAhead(16 * 365),
    Incident::ClockReset,
    Incident::ClockBehind(20),
    Incident::ClockBehind(365),
    Incident::Reinstalled,
    Incident::EmptyAndReinstalled,
    Incident::BehindAndReinstalled,
];

struct Year {
    machine: Machine,
    random: Random,
    /// True number of days since the start.
    day: i64,
    recoveries: usize,
}

#[test]
fn the_last_good_state_before_each_incident_is_restorable_after_it() {
    let seed = env::var("SOUVERAIN_SEED").map_or(SEED, |seed| seed.parse().expect("a number"));
    let mut year = Year {
        machine: Machine::new(RULES[0]),
        random: Random::seeded("year", seed),
        day: 0,
        recoveries: 0,
    };
    let (mut waiting, mut seen, mut made) = (Vec::new(), BTreeSet::new(), Vec::new());
    while year.day < part::size(0, 365) || seen.len() < INCIDENTS.len() {
        for _ in 0..year.nights(3) {
            made.push(year.good_night());
        }
        let before = made.last().expect("a night").clone();
        if waiting.is_empty() {
            waiting.extend(INCIDENTS);
        }
        let incident = waiting.swap_remove(year.random.below(waiting.len() as u64) as usize);
        note(format!("seed {seed}, day {}: {incident:?}", year.day));
        year.suffer(incident);
        seen.insert(incident);
        made.push(year.good_night());
        year.assert_restorable(&before);
    }

    // Caution must not keep everything for ever.
    let accept = ["run", "n", "--accept-gap"];
    year.machine.at(year.day, &accept).succeeded();
    year.machine.at(year.day, &["status"]).succeeded();
    let listed = year.machine.listed();
    let kept = made.iter().filter(|(cid, _)| listed.contains(cid)).count();
    assert!(kept <= 13, "{kept} of {}", made.len());
}

impl Year {
    /// Returns a number from 1 to `most`.
    fn nights(&mut self, most: u64) -> u64 {
        1 + self.random.below(most)
    }

    /// Changes the source, and returns the CID of the next run with the state that it must contain.
    fn good_night(&mut self) -> (String, String) {
        self.day += 1;
        self.machine.write("state", self.day.to_string());
        (self.machine.night(self.day), self.day.to_string())
    }

    /// Runs the plan for up to `most` nights, with a clock that shows `clock(day)`.
    fn bad_nights(&mut self, most: u64, code: i32, clock: impl Fn(i64) -> i64) {
        for _ in 0..self.nights(most) {
            self.day += 1;
            let ran = self.machine.at(clock(self.day), &["run", "n"]);
            assert_eq!(ran.code, Some(code), "{ran:#?}");
            if code == 0 {
                assert!(self.machine.listed().contains(&first_line(&ran)));
            }
        }
    }

    fn suffer(&mut self, incident: Incident) {
        let right = |day| day;
        match incident {
            Incident::SourceEmpty => {
                self.machine.empty();
                self.bad_nights(14, 1, right);
            }
            Incident::SourceMissing => self.without("src", 20),
            Incident::DiskUnplugged => self.without("usb", GOOD_NIGHTS_MAX),
            Incident::SwitchedOff => self.day += 10 + self.nights(60).cast_signed(),
            Incident::ClockAhead(days) => self.bad_nights(GOOD_NIGHTS_MAX, 0, |day| day + days),
            Incident::ClockReset => self.bad_nights(12, 0, |_| -9000),
            Incident::ClockBehind(days) => self.bad_nights(GOOD_NIGHTS_MAX, 0, |day| day - days),
            Incident::EmptyAndReinstalled => {
                self.suffer(Incident::SourceEmpty);
                self.suffer(Incident::Reinstalled);
            }
            Incident::BehindAndReinstalled => {
                self.suffer(Incident::ClockBehind(400));
                self.suffer(Incident::Reinstalled);
            }
            Incident::Reinstalled => {
                self.day += self.nights(30).cast_signed();
                self.recoveries += 1;
                self.machine
                    .reinstall(self.day, RULES[self.recoveries % RULES.len()]);
                self.machine.empty();
                self.machine.write(".profile", "default");
                self.bad_nights(3, 1, right);
            }
        }
        self.machine.fill();
    }

    fn without(&mut self, directory: &str, most: u64) {
        let [here, away] = [directory, "away"].map(|name| self.machine.sandbox.path(name));
        fs::rename(&here, &away).expect("moves");
        self.bad_nights(most, 1, |day| day);
        fs::rename(&away, &here).expect("moves");
    }

    /// Restores a state from the home, and from the disk alone.
    fn assert_restorable(&self, (cid, state): &(String, String)) {
        let (machine, day) = (&self.machine, self.day);
        let dumped = machine.at(day, &["dump", cid, "state"]).succeeded();
        assert_eq!(dumped.stdout, *state);
        let recover = ["recover", cid, "--from", "./usb", "-i", "key"];
        let args = [&recover[..], &["--into", "out", "--home", "nowhere"]].concat();
        machine.at(day, &args).succeeded();
        let out = machine.sandbox.path("out");
        assert_eq!(
            fs::read_to_string(out.join("state")).expect("reads"),
            *state
        );
        fs::remove_dir_all(out).expect("deletes");
    }
}

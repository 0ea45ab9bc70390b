//! A wrong clock deletes no snapshot, and `status` reports it.

use super::{Machine, first_line};

const YEARS_16: i64 = 16 * 365;

#[test]
fn a_clock_that_is_ahead_deletes_nothing() {
    for rules in [
        ["--keep-within", "2d"],
        ["--keep-daily", "2"],
        ["--keep-last", "2"],
    ] {
        let machine = Machine::new(&rules);
        let mut made = vec![machine.night(0), machine.night(1)];
        let ran = machine.at(YEARS_16, &["run", "n"]).succeeded();
        ran.assert_stderr_has("`souverain run n --accept-gap`");
        made.extend([first_line(&ran), machine.night(YEARS_16 + 1)]);
        machine
            .at(YEARS_16 + 1, &["status"])
            .failed(1, "wrong clock");
        for day in [3, YEARS_16 + 1] {
            let ran = machine.at(day, &[&["forget", "--yes"][..], &rules].concat());
            assert!(ran.succeeded().stderr.contains("--accept-gap"));
        }
        assert_eq!(machine.listed(), made, "{rules:?}");
        machine.at(3, &["status"]).failed(1, "in the future");

        // With the right time, nobody has to accept anything.
        machine.night(3);
        machine.at(3, &["status"]).succeeded();
        assert!(machine.listed().contains(&made[1]), "{rules:?}");
        machine.at(40, &["status"]).failed(1, "too old");
        let later = [5, 6, 7].map(|day| machine.night(day));
        assert!(
            machine.listed().iter().all(|cid| later.contains(cid)),
            "{rules:?}"
        );
    }
}

#[test]
fn a_clock_that_is_behind_deletes_nothing() {
    let machine = Machine::new(&["--keep-daily", "2"]);
    // Without a battery, the clock shows the same day after each start.
    let made = [0, 1, -9000, -9000, -9000].map(|day| machine.night(day));
    assert_eq!(machine.listed(), made);
    for day in [-9000, 2] {
        machine
            .at(day, &["status"])
            .failed(1, "the clock went back");
    }
    let right = machine.night(5);
    assert_eq!(machine.listed(), [&made[1..], &[right]].concat());
    machine.at(5, &["status"]).succeeded();
}

#[test]
fn a_first_run_in_the_future_fails_the_status_until_the_time_is_confirmed() {
    let machine = Machine::new(&["--keep-daily", "1"]);
    machine.night(YEARS_16);
    let ran = machine
        .at(40, &["status"])
        .failed(1, "`souverain run n --accept-gap`");
    assert!(ran.stdout.contains("exported in the future"), "{ran:?}");
    machine.night(40);
    machine.at(40, &["status"]).failed(1, "wrong clock");
    machine.at(41, &["run", "n", "--accept-gap"]).succeeded();
    machine.at(41, &["status"]).succeeded();
    let last = machine.night(42);
    assert_eq!(machine.listed(), [last]);
}

#[test]
fn an_outage_keeps_everything_until_it_is_accepted() {
    let machine = Machine::new(&["--keep-within", "7d"]);
    let made = [0, 1, 2, 30].map(|day| machine.night(day));
    assert_eq!(machine.listed(), made);
    // An outage is no reason for an alarm once it is over.
    let ran = machine.at(30, &["status"]).succeeded();
    assert!(ran.stdout.contains("after a gap"), "{ran:?}");
    let forget = ["forget", "--keep-within", "7d", "--accept-gap"];
    let ran = machine
        .at(30, &[&forget[..], &["--dry-run"]].concat())
        .succeeded();
    ran.assert_stderr_has("forgets 3");
    let ran = machine.at(31, &["run", "n"]).succeeded();
    ran.assert_stderr_has("all snapshots of src are kept");
    assert_eq!(machine.listed().len(), 5);
    machine
        .at(31, &[&forget[..], &["--yes"]].concat())
        .succeeded();
    assert_eq!(machine.listed().len(), 2);
    let ran = machine.at(32, &["run", "n"]).succeeded();
    assert!(!ran.stderr.contains("Warning"), "{ran:?}");
}

#[test]
fn latest_follows_the_exports_in_whatever_order_they_arrive() {
    let (origin, other) = (Machine::new(&[]), Machine::new(&[]));
    let recipients = other.sandbox.home().join("recipients.txt");
    let export = |day: i64, name: &str| {
        origin.write("name", name);
        let car = other.sandbox.path(name);
        let (to, car) = (recipients.to_string_lossy(), car.to_string_lossy());
        origin
            .at(day, &["export", "src", "--to", &to, "--car", &car])
            .succeeded();
    };
    for (day, name) in [(0, "old"), (0, "new"), (YEARS_16, "future"), (5, "newest")] {
        export(day, name);
    }
    for (day, name, latest) in [
        (1, "new", "new"),
        (2, "old", "new"),
        (3, "future", "future"),
        (6, "newest", "newest"),
    ] {
        other.at(day, &["car", "import", name]).succeeded();
        assert_eq!(other.sandbox.ok(&["dump", "latest", "name"]), latest);
    }
    assert_eq!(other.sandbox.ok(&["dump", "latest~3", "name"]), "old");
}

#[test]
fn a_clock_that_is_ahead_does_not_end_the_minimum_time_of_a_copy() {
    let machine = Machine::new(&["--keep-last", "1"]);
    machine
        .sandbox
        .ok(&["copy", "add", "usb", "./usb", "--keep-at-least", "30d"]);
    let old = machine.night(0);
    machine.night(1);
    let ran = machine.at(YEARS_16, &["prune"]).succeeded();
    ran.assert_stderr_has("the clock may be wrong");
    machine.night(YEARS_16);
    assert!(machine.is_on_disk(&old) && !machine.listed().contains(&old));
    machine.night(31);
    assert!(!machine.is_on_disk(&old));
}

#[test]
fn a_recovery_keeps_the_order_of_exports_with_wrong_dates() {
    for days in [[-2, -1, -400], [-50, -5, -48]] {
        let rules = ["--keep-daily", "2"];
        let machine = Machine::new(&rules);
        let made = days.map(|day| machine.night(day));
        let kept = machine.listed();
        let recover = ["recover", "--from", "./usb", "-i", "key", "--into", "out"];
        machine
            .at(0, &recover)
            .failed(1, &format!("{} was exported last", made[2]));
        machine.reinstall(0, &rules);
        assert_eq!(machine.listed(), kept);
        machine.night(0);
        assert!(machine.is_on_disk(&made[2]), "{days:?}");
    }
}

#[test]
fn latest_follows_the_exports_that_only_a_named_key_decrypts() {
    let (origin, other) = (Machine::new(&[]), Machine::new(&[]));
    for name in ["old", "new"] {
        origin.write("name", name);
        let car = other.sandbox.path(name);
        origin
            .sandbox
            .ok(&["export", "src", "--car", &car.to_string_lossy()]);
    }
    for name in ["new", "old"] {
        other.sandbox.ok(&["car", "import", name]);
    }
    let key = origin.sandbox.path("key");
    let dump = ["dump", "latest", "name", "-i", &key.to_string_lossy()];
    assert_eq!(other.sandbox.ok(&dump), "new");
}

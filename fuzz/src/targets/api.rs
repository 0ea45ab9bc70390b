//! Texts from clients of the API: requests for jobs, schedules, and plans.

use operations::plan::Schedule;
use serve::plans;

pub(crate) fn run(input: &[u8]) {
    if let Some(arguments) = serve::job_arguments(input) {
        let options = arguments.iter().skip(2).take_while(|word| *word != "--");
        assert!(options.into_iter().all(|word| word.starts_with("--") && !word.starts_with("--identity")) || arguments[1] == "--");
    }
    let text = String::from_utf8_lossy(input);
    let _ = Schedule::new(&text, None);
    for (name, plan) in plans::parse(&text).unwrap_or_default() {
        let written = plans::edit("", &name, Some(&plan), true).expect("an empty file is valid");
        assert_eq!(plans::parse(&written).expect("edits are valid").remove(&name).unwrap_or_default(), plan);
    }
}

//! Texts from clients of the API: requests for jobs, schedules, and plans.

use operations::plan::Schedule;
use serve::plans;

pub(crate) fn run(input: &[u8]) {
    if let Some(message) = serve::job_input(input) {
        // In a text, the quotes would be escaped.
        assert!(![r#"{"identity":"#, r#","identity":"#].iter().any(|member| message.contains(member)));
    }
    let text = String::from_utf8_lossy(input);
    let _ = Schedule::new(&text, None);
    for (name, plan) in plans::parse(&text).unwrap_or_default() {
        let written = plans::edit("", &name, Some(&plan), true).expect("an empty file is valid");
        assert_eq!(plans::parse(&written).expect("edits are valid").remove(&name).unwrap_or_default(), plan);
    }
}

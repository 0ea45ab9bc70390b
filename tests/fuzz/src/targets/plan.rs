//! `plans.toml`: a plan that is read has options that its export accepts, and an error names a line.

use operations::plan;

pub(crate) fn run(bytes: &[u8]) {
    match plan::parse(&String::from_utf8_lossy(bytes)) {
        Ok(plans) => {
            for plan in plans {
                let has_source = !plan.sources.is_empty() || plan.export.tenant.from.is_some();
                assert!(has_source && plan.export.check().is_ok());
                assert!(plan.export.encryption.tags.contains(&plan.name));
                // Rules without the tag would forget the snapshots of other plans.
                assert!(plan.forget.is_none_or(|rules| rules.tag == Some(plan.name)));
            }
        }
        Err(error) => assert!(error.is_usage() && error.to_string().contains(", line ")),
    }
}

//! The bundle of all tenants, its blocks, and the request of an auditor's node.

use std::sync::atomic::AtomicBool;

use delivery::{
    format::audit::{Head, Query, Section},
    rounds::audit::BundleReader,
};
use tlog::Cosignature;

pub(crate) fn run(bytes: &[u8]) {
    if let Some(head) = Head::parse(bytes) {
        assert_eq!(Head::parse(&head.encode()), Some(head));
    }
    if let Some(section) = Section::parse(bytes) {
        assert_eq!(Section::parse(&section.encode()), Some(section));
    }
    if let Some(cosignature) = Cosignature::parse(&String::from_utf8_lossy(bytes)) {
        assert_eq!(
            Cosignature::parse(&cosignature.to_string()),
            Some(cosignature)
        );
    }
    assert!(Query::verify(bytes).is_none() || Query::is_one(bytes));
    if let Ok(mut reader) = BundleReader::open(bytes, None)
        && let Ok(audit) = reader.audit(None, &AtomicBool::new(false))
    {
        assert!(
            audit
                .labels()
                .all(|label| audit.judge(label, None).is_some())
        );
    }
}

//! Records of what the snapshot of a tenant lacks: a record survives a round trip, and no key or path becomes public.

use delivery::Omitted;
use snapshot::omission::Omission;

pub(crate) fn run(bytes: &[u8]) {
    let Some(omission) = Omission::parse(&String::from_utf8_lossy(bytes)) else {
        return;
    };
    let record = omission.record();
    let again = Omission::parse(&record).expect("a record parses");
    assert_eq!(again.record(), record);
    assert_eq!(
        (again.kind, &again.name, again.count),
        (omission.kind, &omission.name, omission.count)
    );
    assert_eq!(again.items.is_empty(), omission.items.is_empty());
    let public = Omitted::from(omission).for_contents();
    assert!(!public.kind.has_private_items() || public.items.is_empty());
}

//! Versions of Kubo.

/// Minimum version of Kubo. Older ones cannot find pins by name.
pub const VERSION_MIN: &str = "0.29.0";

/// Parses the three numbers of a version. Ignores suffixes.
pub(super) fn numbers(version: &str) -> Option<(u32, u32, u32)> {
    let plain = version.split(['-', '+']).next()?;
    let mut numbers = plain.split('.').map(str::parse);
    let mut next = || numbers.next()?.ok();
    let found = (next()?, next()?, next()?);
    numbers.next().is_none().then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_versions_numerically() {
        let old = |version: &str| numbers(version) < numbers(VERSION_MIN);
        assert!(old("0.4.23") && old("0.28.0") && old("0.9.1-rc1"));
        assert!(!old("0.29.0") && !old("0.43.0") && !old("0.100.0-dev") && !old("1.0.0"));
        for text in ["", "0.43", "kubo/0.43.0", "0.43.0.1", "a.b.c", "-1.0.0"] {
            assert_eq!(numbers(text), None, "{text}");
        }
    }
}

//! Rules of `anonymize`. The part after the first zero byte is the content of each hierarchy.

pub(crate) fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let (rules, hierarchy) = text.split_once('\0').unwrap_or((&text, ""));
    let _ = masking::rules::Rules::parse(rules, |_| Ok(hierarchy.to_owned()));
}

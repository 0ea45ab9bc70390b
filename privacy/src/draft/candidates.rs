//! Rules that suit each category of data.

use super::{KEEP, quoted};
use crate::{
    detect::{Kind, column::Category},
    schema::Domain,
    spelling::Style,
};

/// Returns rules for a column, with the most useful one first. They name the spelling that `style` has settled.
pub(super) fn candidates(category: Category, domain: &Domain, style: &Style) -> Vec<String> {
    // Unknown content often repeats harmless values of other columns, and so do house numbers.
    let option = if matches!(category, Category::Unknown | Category::HouseNumber) {
        ", identifier = false"
    } else {
        ""
    };
    let rule = |name: &str, options: &str| match [options, option].concat() {
        options if options.is_empty() => quoted(name),
        options => format!("{{ rule = \"{name}\"{options} }}"),
    };
    let fake = |kind: &str| {
        vec![
            rule("fake", &format!(", kind = \"{kind}\"")),
            rule("fake", &format!(", kind = \"{kind}\", unique = true")),
        ]
    };
    let replace = |value: &str| rule("replace", &format!(", value = {}", quoted(value)));
    let format = style
        .dates
        .order()
        .map(|order| format!(", format = \"{order}\""));
    let decimal = style
        .numbers
        .mark()
        .filter(|_| !style.numbers.is_plain())
        .map(|mark| format!(", decimal = \"{mark}\""));
    let interval = |size: &str, spelling: Option<String>| {
        rule(
            "generalize",
            &format!(", interval = {size}{}", spelling.unwrap_or_default()),
        )
    };
    let mut rules = match category {
        Category::Harmless | Category::Attribute | Category::Sensitive => {
            return vec![KEEP.to_owned()];
        }
        Category::Structured(Kind::Email) => fake("email"),
        Category::Structured(Kind::IpAddress) => vec![replace("192.0.2.1")],
        Category::Structured(_) | Category::Code => ["", ", first = 2", ", first = 4"]
            .map(|kept| rule("permute", kept))
            .into(),
        Category::FirstName => fake("first_name"),
        Category::LastName => fake("last_name"),
        Category::Name => fake("name"),
        Category::Address => fake("street"),
        Category::HouseNumber => vec![replace("1")],
        Category::City => fake("city"),
        Category::Postcode if domain.is_text() => vec![rule("generalize", ", prefix = 2")],
        Category::Postcode => vec![rule("generalize", ", interval = 1000")],
        Category::Location => vec![interval("1", decimal)],
        Category::BirthDate => vec![interval("\"year\"", format), rule("null", "")],
        Category::FreeText => vec![replace("(removed)")],
        Category::Secret | Category::Account | Category::Unknown => Vec::new(),
    };
    rules.extend([rule("hash", ""), rule("permute", "")]);
    rules.extend(
        domain
            .len_max
            .map(|len| rule("hash", &format!(", length = {len}"))),
    );
    rules.push(rule("null", ""));
    rules.extend(domain.neutral_value().map(replace));
    if category == Category::Unknown {
        rules.push(KEEP.to_owned());
    }
    rules
}

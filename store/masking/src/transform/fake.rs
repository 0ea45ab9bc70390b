//! Invented names, places and e-mail addresses, which a keyed hash chooses from frozen word lists.

use std::sync::LazyLock;

use serde::Deserialize;

use owners::name_lists::NAMES;

/// Maximum length of a name in the lists, and of the other words of a street or a city.
const WORD_LEN_MAX: usize = 10;
/// Number of characters that make a value unique: 80 bits in Base32.
const SUFFIX_LEN: usize = 16;
/// RFC 2606 reserves this domain, so a test system cannot send mail to anybody.
const MAIL_DOMAIN: &str = "@example.org";

/// Words in the order of [`Language`].
static WORDS: LazyLock<[Words; 6]> = LazyLock::new(|| {
    [
        Words::new(
            Language::En,
            ["# @ Street", "# @ Road", "# @ Lane"],
            ["@ton", "@ville", "Port @"],
            "Ltd",
        ),
        Words::new(
            Language::Fr,
            ["# rue @", "# avenue @", "# place @"],
            ["@ville", "Saint-@", "@-sur-Mer"],
            "SARL",
        ),
        Words::new(
            Language::De,
            ["@weg #", "@allee #", "@platz #"],
            ["@hausen", "@dorf", "Bad @"],
            "GmbH",
        ),
        Words::new(
            Language::It,
            ["Via @ #", "Corso @ #", "Piazza @ #"],
            ["San @", "Borgo @", "@ Terme"],
            "Srl",
        ),
        Words::new(
            Language::Pt,
            ["Rua @ #", "Avenida @ #", "Largo @ #"],
            ["Vila @", "Porto @", "@ do Sul"],
            "Lda",
        ),
        Words::new(
            Language::Nl,
            ["@straat #", "@laan #", "@weg #"],
            ["@dam", "@dorp", "@veen"],
            "BV",
        ),
    ]
});

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Fake {
    pub(super) kind: FakeKind,
    #[serde(default)]
    language: Language,
    #[serde(default)]
    unique: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum FakeKind {
    FirstName,
    LastName,
    Name,
    Email,
    Street,
    City,
    Company,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Language {
    #[default]
    En,
    Fr,
    De,
    It,
    Pt,
    Nl,
}

/// Words of one language. In the patterns, `@` is a last name and `#` a number.
struct Words {
    first: &'static [&'static str],
    last: &'static [&'static str],
    streets: [&'static str; 3],
    cities: [&'static str; 3],
    company: &'static str,
}

impl Words {
    fn new(
        language: Language,
        streets: [&'static str; 3],
        cities: [&'static str; 3],
        company: &'static str,
    ) -> Self {
        let [first, last] = &NAMES[language as usize];
        Self {
            first,
            last,
            streets,
            cities,
            company,
        }
    }
}

impl Fake {
    pub(super) fn is_unique(&self) -> bool {
        self.unique || self.kind == FakeKind::Email
    }

    pub(super) fn len_max(&self) -> usize {
        let len = match self.kind {
            FakeKind::FirstName | FakeKind::LastName => WORD_LEN_MAX,
            FakeKind::City | FakeKind::Company => 2 * WORD_LEN_MAX,
            FakeKind::Name | FakeKind::Street => 2 * WORD_LEN_MAX + 1,
            FakeKind::Email => 2 * WORD_LEN_MAX + 1 + MAIL_DOMAIN.len(),
        };
        if self.is_unique() {
            len + 1 + SUFFIX_LEN
        } else {
            len
        }
    }

    pub(super) fn apply(&self, text: &str, key: &[u8; 32]) -> String {
        let mut hash = blake3::keyed_hash(key, text.as_bytes());
        loop {
            let fake = self.compose(hash.as_bytes());
            if !fake.eq_ignore_ascii_case(text) {
                return fake;
            }
            hash = blake3::keyed_hash(key, hash.as_bytes());
        }
    }

    fn compose(&self, hash: &[u8; 32]) -> String {
        let words = &WORDS[self.language as usize];
        let draw = |index: usize, count: usize| {
            u32::from_le_bytes(hash.as_chunks().0[index]) as usize % count
        };
        let (first, last) = (
            words.first[draw(0, words.first.len())],
            words.last[draw(1, words.last.len())],
        );
        let mut out = String::with_capacity(self.len_max());
        let mut fill = |patterns: [&str; 3]| {
            for c in patterns[draw(2, 3)].chars() {
                match c {
                    '@' => out.push_str(last),
                    '#' => out.push_str(&(1 + draw(3, 99)).to_string()),
                    c => out.push(c),
                }
            }
        };
        match self.kind {
            FakeKind::Street => fill(words.streets),
            FakeKind::City => fill(words.cities),
            FakeKind::FirstName => out.push_str(first),
            FakeKind::LastName => out.push_str(last),
            FakeKind::Name => out.extend([first, " ", last]),
            FakeKind::Company => out.extend([last, " ", words.company]),
            FakeKind::Email => out.extend([first, ".", last]),
        }
        if self.is_unique() {
            out.push(if self.kind == FakeKind::Email {
                '.'
            } else {
                ' '
            });
            data_encoding::BASE32_DNSSEC.encode_append(&hash[16..26], &mut out);
        }
        if self.kind == FakeKind::Email {
            out.make_ascii_lowercase();
            out.push_str(MAIL_DOMAIN);
        }
        out
    }
}

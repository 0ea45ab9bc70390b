//! Places of the holders of copies, as the owner declares them in `places.toml` in the home.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
    str::FromStr,
};

use serde::{Deserialize, Serialize};
use toml_edit::DocumentMut;

use crate::{disk::durable_file, federation::Federation};

pub(crate) const FILE: &str = "places.toml";
/// Name of the home itself as a holder.
pub const HOME: &str = "home";

/// ISO 3166, and XK for Kosovo.
const COUNTRIES: &str = "AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT BV BW BY \
    BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK \
    FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR \
    IS IT JE JM JO JP KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK \
    ML MM MN MO MP MQ MR MS MT MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM \
    PN PR PS PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF \
    TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM US UY UZ VA VC VE VG VI VN VU WF WS YE YT ZA ZM ZW XK";
const EU: &str = "AT BE BG CY CZ DE DK EE ES FI FR GR HR HU IE IT LT LU LV MT NL PL PT RO SE SI SK";
const EEA_WITHOUT_EU: &str = "IS LI NO";

/// Content of `places.toml`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Places {
    /// Countries in which copies may be, and from which their operators may be controlled.
    pub allowed: Vec<Region>,
    /// Exceptions from `allowed`.
    pub forbidden: Vec<Region>,
    #[serde(rename = "place")]
    places: Vec<Place>,
}

/// Holders with the same operator and location.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Place {
    pub name: String,
    /// `home`, ids or names of peers, URLs of gateways and Kubo nodes, names of pinning services, and directories.
    pub holders: Vec<String>,
    pub operator: String,
    pub country: Country,
    /// Country whose companies or authorities control the operator.
    pub controlled_from: Country,
    /// Price for fetching 10^9 bytes.
    pub price_per_gb: Option<f64>,
    pub currency: Option<String>,
}

/// Code of a country with two letters, as in ISO 3166.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(try_from = "String")]
pub struct Country(String);

/// A country, `EU`, or `EEA` for the European Economic Area.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Region(String);

#[derive(Debug, thiserror::Error)]
#[error("not the two-letter code of a country, such as FR")]
pub struct CountryError;

#[derive(Debug, thiserror::Error)]
pub enum PlacesError {
    #[error("cannot {verb} {}", path.display())]
    Io {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{} is invalid: {problem}", path.display())]
    Invalid { path: PathBuf, problem: String },
}

impl Default for Places {
    fn default() -> Self {
        Self {
            allowed: vec![Region("EEA".to_owned())],
            forbidden: Vec::new(),
            places: Vec::new(),
        }
    }
}

impl Places {
    /// Reads the places of a home, and replaces the names of peers with their ids. A missing file declares none.
    pub fn read(home: &Path) -> Result<Self, PlacesError> {
        let path = home.join(FILE);
        let text = read_text(&path)?;
        let parsed = Self::parse(&text, &federation(home));
        let mut places = parsed.map_err(|problem| PlacesError::Invalid { path, problem })?;
        // The log names files without symbolic links. Keep the declared name too: a link can have changed since.
        for Place { holders, .. } in &mut places.places {
            let paths = holders
                .iter()
                .filter(|holder| holder.starts_with('/'))
                .flat_map(fs::canonicalize);
            let paths = paths.map(|path| path.to_string_lossy().into_owned());
            let paths: Vec<_> = paths.filter(|path| !holders.contains(path)).collect();
            holders.extend(paths);
        }
        Ok(places)
    }

    /// Parses the text of `places.toml`. The error describes the first problem.
    pub fn parse(text: &str, federation: &Federation) -> Result<Self, String> {
        let mut places: Self = toml_edit::de::from_str(text).map_err(|error| {
            let before = text.get(..error.span().unwrap_or_default().start);
            let line = before.unwrap_or_default().matches('\n').count() + 1;
            format!("line {line}: {}", error.message().replace('\n', ", "))
        })?;
        for holder in places
            .places
            .iter_mut()
            .flat_map(|place| &mut place.holders)
        {
            *holder = canonical(holder, federation);
        }
        for (index, place) in places.places.iter().enumerate() {
            place.check(&places.places[..index])?;
        }
        Ok(places)
    }

    /// Adds a place to the file of a home, or replaces the one with its name. Keeps comments. Durable on return.
    pub fn declare(home: &Path, place: &Place) -> Result<(), PlacesError> {
        let path = home.join(FILE);
        let invalid = |problem: String| PlacesError::Invalid {
            path: path.clone(),
            problem,
        };
        let mut document: DocumentMut = read_text(&path)?
            .parse()
            .map_err(|error: toml_edit::TomlError| invalid(error.message().to_owned()))?;
        let tables = document
            .entry("place")
            .or_insert(toml_edit::array())
            .as_array_of_tables_mut()
            .ok_or_else(|| invalid("write each place as a [[place]] table".to_owned()))?;
        let new = toml_edit::ser::to_document(place).expect("plain structures serialize");
        let is_same = |old: &toml_edit::Table| {
            old.get("name").and_then(|name| name.as_str()) == Some(&place.name)
        };
        if !tables.iter().any(is_same) {
            tables.push(toml_edit::Table::new());
        }
        let last = tables.len() - 1;
        let index = tables.iter().position(is_same).unwrap_or(last);
        let table = tables.get_mut(index).expect("the index is in the array");
        for (key, value) in new.iter() {
            table[key] = value.clone();
        }
        let text = document.to_string();
        Self::parse(&text, &federation(home)).map_err(invalid)?;
        durable_file::replace(&path, text.as_bytes()).map_err(|cause| PlacesError::Io {
            verb: "write",
            path,
            cause,
        })
    }

    /// Returns the place of a holder. If several directories contain a path, the innermost one decides.
    #[must_use]
    pub fn find(&self, holder: &str) -> Option<&Place> {
        let holder = holder.trim_end_matches('/');
        let matches = self.places.iter().flat_map(|place| {
            let declared = place.holders.iter().map(|one| one.trim_end_matches('/'));
            let declared = declared.filter(|one| {
                let rest = holder.strip_prefix(one);
                rest.is_some_and(|rest| {
                    rest.is_empty() || (holder.starts_with('/') && rest.starts_with('/'))
                })
            });
            declared.map(move |one| (one.len(), place))
        });
        matches.max_by_key(|(len, _)| *len).map(|(_, place)| place)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Place> {
        self.places.iter()
    }

    #[must_use]
    pub fn allows(&self, country: &Country) -> bool {
        let is_in = |regions: &[Region]| regions.iter().any(|region| region.contains(country));
        is_in(&self.allowed) && !is_in(&self.forbidden)
    }
}

impl Place {
    fn check(&self, earlier: &[Self]) -> Result<(), String> {
        let name = &self.name;
        let texts = [name, &self.operator].into_iter().chain(&self.holders);
        if self.holders.is_empty() || texts.into_iter().any(|text| text.trim().is_empty()) {
            return Err(format!(
                "the place {name:?} needs a name, an operator and a holder"
            ));
        }
        if self
            .price_per_gb
            .is_some_and(|price| !price.is_finite() || price < 0.0)
        {
            return Err(format!("the price of {name:?} must be 0 or more"));
        }
        for other in earlier {
            if other.name == *name {
                return Err(format!("two places have the name {name:?}"));
            }
            if let Some(holder) = self.holders.iter().find(|one| other.holders.contains(one)) {
                return Err(format!(
                    "{holder:?} is in two places: {:?} and {name:?}",
                    other.name
                ));
            }
        }
        Ok(())
    }
}

impl Region {
    fn contains(&self, Country(code): &Country) -> bool {
        let is_in = |codes: &str| codes.split(' ').any(|member| member == code);
        match self.0.as_str() {
            "EU" => is_in(EU),
            "EEA" => is_in(EU) || is_in(EEA_WITHOUT_EU),
            country => country == code,
        }
    }
}

impl FromStr for Country {
    type Err = CountryError;

    fn from_str(text: &str) -> Result<Self, CountryError> {
        let code = text.to_ascii_uppercase();
        let is_code = COUNTRIES.split(' ').any(|known| known == code);
        is_code.then_some(Self(code)).ok_or(CountryError)
    }
}

impl TryFrom<String> for Country {
    type Error = CountryError;

    fn try_from(text: String) -> Result<Self, CountryError> {
        text.parse()
    }
}

impl TryFrom<String> for Region {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let code = text.to_ascii_uppercase();
        let is_valid = ["EU", "EEA"].contains(&code.as_str()) || code.parse::<Country>().is_ok();
        is_valid
            .then_some(Self(code))
            .ok_or("not EU, EEA, or the two-letter code of a country")
    }
}

impl fmt::Display for Country {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for Region {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns the id of a peer for its name, and any other holder without a final slash.
#[must_use]
pub fn canonical(holder: &str, federation: &Federation) -> String {
    let name = holder.parse().ok().filter(|_| holder != HOME);
    match (
        name.and_then(|name| federation.by_name(&name)),
        holder.trim_end_matches('/'),
    ) {
        (Some(member), _) => member.invite.peer.to_string(),
        (None, "") => holder.to_owned(),
        (None, trimmed) => trimmed.to_owned(),
    }
}

/// Ignores errors: without the federation, named peers have no place, which is the safe result.
fn federation(home: &Path) -> Federation {
    Federation::load(home).unwrap_or_default()
}

/// Reads a text file. Refuses other kinds of files: a pipe would block for ever.
pub fn read_settings(path: &Path) -> io::Result<String> {
    match fs::metadata(path)?.is_file() {
        true => Ok(protocol::text::decode(&fs::read(path)?)?.to_string()),
        false => Err(io::Error::other("not a regular file")),
    }
}

fn read_text(path: &Path) -> Result<String, PlacesError> {
    match read_settings(path) {
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => read.map_err(|cause| PlacesError::Io {
            verb: "read",
            path: path.to_owned(),
            cause,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(name: &str, holder: &str) -> String {
        format!(
            "[[place]]\nname = '{name}'\nholders = ['{holder}']\noperator = 'o'\ncountry = 'fr'\ncontrolled-from = 'US'\n"
        )
    }

    fn parse(text: &str) -> Result<Places, String> {
        Places::parse(text, &Federation::default())
    }

    #[test]
    fn innermost_directory_decides() {
        let text = [
            table("all", "/mnt"),
            table("usb", "/mnt/usb/"),
            table("web", "https://a.example"),
        ];
        let places = parse(&text.concat()).expect("parses");
        for (holder, expected) in [
            ("/mnt/usb/a.car", Some("usb")),
            ("/mnt/usb2/a.car", Some("all")),
            ("/mntx", None),
            ("https://a.example/", Some("web")),
            ("https://a.example.org", None),
        ] {
            assert_eq!(
                places.find(holder).map(|place| place.name.as_str()),
                expected,
                "{holder}"
            );
        }
    }

    #[test]
    fn forbidden_countries_are_exceptions() {
        let allowed = |text: &str| {
            let places = parse(text).expect("parses");
            ["FR", "NO", "CH", "US"].map(|code| places.allows(&code.parse().expect("a code")))
        };
        assert_eq!(allowed(""), [true, true, false, false]);
        assert_eq!(
            allowed("allowed = ['EU', 'ch']"),
            [true, false, true, false]
        );
        assert_eq!(allowed("forbidden = ['FR']"), [false, true, false, false]);
    }

    #[test]
    fn rejects_ambiguous_and_incomplete_places() {
        for (text, expected) in [
            (
                table("a", "x") + &table("a", "y"),
                "two places have the name",
            ),
            (table("a", "x") + &table("b", "x"), "is in two places"),
            (table("a", ""), "needs a name"),
            (
                table("a", "x").replace("fr'", "France'"),
                "line 5: not the two-letter code",
            ),
            (table("a", "x") + "price-per-gb = nan", "must be 0 or more"),
            ("alowed = []".to_owned(), "unknown field"),
        ] {
            let error = parse(&text).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn declaring_keeps_comments_and_other_places() {
        let home = tempfile::tempdir().expect("creates");
        let text = format!("# mine\n{}", table("a", "x"));
        fs::write(home.path().join(FILE), &text).expect("writes");
        let mut place = parse(&text).expect("parses").places.remove(0);
        place.operator = "new".to_owned();
        Places::declare(home.path(), &place).expect("replaces");
        place.name = "b".to_owned();
        assert!(Places::declare(home.path(), &place).is_err());
        place.holders = vec!["y".to_owned()];
        Places::declare(home.path(), &place).expect("adds");
        let places = Places::read(home.path()).expect("reads");
        assert!(
            places
                .iter()
                .map(|place| place.operator.as_str())
                .eq(["new", "new"])
        );
        assert!(
            read_text(&home.path().join(FILE))
                .expect("reads")
                .starts_with("# mine")
        );
    }
}

//! Lists the code of a database, and decides which of it waits for the operator.

use std::collections::{BTreeMap, BTreeSet};

use tables::schema::{Piece, Schema};

use super::credentials::has_credential;
use crate::{
    Problem,
    map::{CodeLine, Map, New},
    subset::{Request, Scope},
    subset::{
        columns::TenantColumns,
        mentioned::{Constants, KeyColumns},
    },
};

/// Kinds that count as a part of their table, unless they are doubtful.
const PARTS_OF_TABLES: [&str; 5] = ["check", "default", "generated", "index", "statistics"];
/// Maximum length of the texts in a plain default, such as `'draft'`.
const PLAIN_LEN_MAX: usize = 32;

/// Trigger, function, view, default, comment or the like.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Code {
    /// Key of its line under `[code]`, such as `trigger orders.hook`.
    pub(crate) name: String,
    pub(crate) digest: String,
    pub(crate) doubt: Option<Doubt>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Doubt {
    Credential,
    TenantKey,
}

/// Decisions on code that are the same for all tenants.
pub(super) struct Verdicts {
    lines: BTreeMap<String, CodeLine>,
    waiting: BTreeSet<String>,
    /// Code whose name can tell of a tenant too.
    with_keys: BTreeSet<String>,
    names: Names,
}

/// Gives the code in the schemas of tenants the same names.
struct Names {
    tenant_schemas: BTreeSet<String>,
}

/// Returns the code that the operator should see, by name.
pub(crate) fn inventory(schema: &Schema, map: &Map) -> Vec<Code> {
    list(schema, map, &TenantColumns::default())
}

/// Returns a problem for each piece of code that stays behind until the operator decides.
pub(crate) fn waiting(schema: &Schema, map: &Map) -> Vec<Problem> {
    let problem = |code: Code| {
        let reason = code.reason_to_wait(map)?;
        Some(Problem::new(
            format!("the {} {reason}", code.name),
            format!(
                "decide with `souverain plan accept PLAN`, or under [code] in the map: {:?} = \"withhold\" or \"deliver\"",
                code.name
            ),
        ))
    };
    let all = inventory(schema, map);
    all.into_iter().filter_map(problem).collect()
}

impl Scope {
    /// Makes the waiting code an open decision of a plan. A single export only cautions, because it lacks no rows.
    pub(in crate::tenant) fn add_waiting_code(&mut self, schema: &Schema, request: &Request) {
        if request.is_delivery() && request.map.is_lenient {
            self.open.extend(waiting(schema, &request.map));
        }
    }
}

impl Doubt {
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::Credential => "may have a credential",
            Self::TenantKey => "may have the key of a tenant",
        }
    }
}

impl Code {
    fn reason_to_wait(&self, map: &Map) -> Option<&'static str> {
        let line = map.code.get(&self.name);
        let is_trusted = self.doubt.is_none() && map.new == New::Deliver;
        if line == Some(&CodeLine::Withhold) || is_trusted {
            return None;
        }

        let seen = map.seen.as_ref().map(|seen| seen.code.get(&self.name));
        match (seen, line, self.doubt) {
            (_, None, Some(doubt)) => Some(doubt.reason()),
            (Some(Some(digest)), ..) if *digest != self.digest => Some("has changed"),
            (Some(None), None, _) => Some("is new"),
            _ => None,
        }
    }
}

impl Verdicts {
    /// `columns` add to the tenant columns that the map names.
    pub(super) fn new(schema: &Schema, map: &Map, columns: &TenantColumns) -> Self {
        let all = list(schema, map, columns);
        let names = |test: &dyn Fn(&Code) -> bool| {
            let found = all.iter().filter(|code| test(code));
            found.map(|code| code.name.clone()).collect()
        };
        Self {
            lines: map.code.clone(),
            waiting: names(&|code| code.reason_to_wait(map).is_some()),
            with_keys: names(&|code| code.doubt == Some(Doubt::TenantKey)),
            names: Names::new(schema, map),
        }
    }

    /// Returns the key under `[code]` for a piece in the schema `home`.
    pub(super) fn name(&self, piece: &Piece<'_>, home: Option<&str>) -> String {
        self.names.of(piece, home)
    }

    /// Returns `None` for code that needs no decision.
    pub(super) fn decision(&self, name: &str) -> Option<CodeLine> {
        if self.waiting.contains(name) {
            return Some(CodeLine::Withhold);
        }
        self.lines.get(name).copied()
    }

    pub(super) fn has_line(&self, name: &str) -> bool {
        self.lines.contains_key(name)
    }

    pub(super) fn has_key(&self, name: &str) -> bool {
        self.with_keys.contains(name)
    }
}

impl Names {
    /// Takes each schema with tables for that of a tenant, unless the map names it.
    fn new(schema: &Schema, map: &Map) -> Self {
        fn home(name: &str) -> Option<&str> {
            Some(name.split_once('.')?.0)
        }

        let lines = map.owners.iter().flat_map(BTreeMap::keys);
        let lists = [&map.shared, &map.exclude, &map.framework];
        let named = lines.chain(lists.into_iter().flatten());
        let named: BTreeSet<&str> = named.filter_map(|name| home(name)).collect();

        let homes = schema.tables.iter().filter_map(|table| home(table.name()));
        let homes = homes.filter(|home| !named.contains(home));
        Self {
            tenant_schemas: homes.map(str::to_owned).collect(),
        }
    }

    fn of(&self, piece: &Piece<'_>, home: Option<&str>) -> String {
        match self.tenant(home) {
            Some(home) => format!("{} {}", piece.kind, starred(&piece.name, home)),
            None => piece.title(),
        }
    }

    fn tenant<'a>(&self, home: Option<&'a str>) -> Option<&'a str> {
        home.filter(|home| self.tenant_schemas.contains(*home))
    }
}

fn list(schema: &Schema, map: &Map, columns: &TenantColumns) -> Vec<Code> {
    let names = Names::new(schema, map);
    let constants = Constants::new(schema, &KeyColumns::declared(schema, map, columns));

    // Several pieces can have one name. Copies count once, so that a new tenant changes no digest.
    let mut found = BTreeMap::<String, (BTreeSet<[u8; 32]>, Option<Doubt>)>::new();
    for statement in schema.statements() {
        let pieces = schema.pieces(statement);
        if pieces.iter().all(|piece| piece.is_structure) {
            continue;
        }

        let home = schema.mentions(statement).home;
        let tenant = names.tenant(home.as_deref());
        for piece in pieces.iter().filter(|piece| !piece.is_structure) {
            // Only one tenant gets the code in its schema.
            let doubt = if tenant.is_none() && constants.has_key(statement, piece) {
                Some(Doubt::TenantKey)
            } else {
                has_credential(schema, piece).then_some(Doubt::Credential)
            };
            if doubt.is_some() || !is_plain(piece, tenant) {
                let entry = found.entry(names.of(piece, home.as_deref())).or_default();
                entry
                    .0
                    .insert(hash(piece, tenant.or(schema.name.as_deref())));
                entry.1 = entry.1.max(doubt);
            }
        }
    }

    let code = |(name, (hashes, doubt)): (String, (BTreeSet<[u8; 32]>, _))| {
        let hashes: Vec<u8> = hashes.into_iter().flatten().collect();
        Code {
            name,
            digest: blake3::hash(&hashes).to_hex()[..8].to_owned(),
            doubt,
        }
    };
    found.into_iter().map(code).collect()
}

fn is_plain(piece: &Piece<'_>, tenant_schema: Option<&str>) -> bool {
    if piece.kind == "default" {
        let mut texts = piece.code.texts();
        // The name of a sequence can be longer.
        return texts.all(|text| {
            text.len() <= PLAIN_LEN_MAX || text.trim_end_matches(['"', '\'']).ends_with("_seq")
        });
    }
    // The comment on the schema of a tenant differs for each of them.
    PARTS_OF_TABLES.contains(&&*piece.kind) || tenant_schema == Some(&piece.name)
}

/// Hashes a piece without the name of the schema or database `home`.
fn hash(piece: &Piece<'_>, home: Option<&str>) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    for content in piece.contents() {
        match home.filter(|home| content.text.contains(home)) {
            Some(home) => hasher.update(starred(content.text, home).as_bytes()),
            None => hasher.update(content.text.as_bytes()),
        };
        hasher.update(&[0]);
    }
    hasher.finalize().into()
}

/// Replaces a word with `*`, but not inside longer words.
fn starred(text: &str, word: &str) -> String {
    let is_letter = |letter: char| letter.is_alphanumeric() || letter == '_';
    let mut result = String::new();
    let mut end = 0;
    for (start, _) in text.match_indices(word) {
        let after = start + word.len();
        if !text[..start].ends_with(is_letter) && !text[after..].starts_with(is_letter) {
            result.extend([&text[end..start], "*"]);
            end = after;
        }
    }
    result + &text[end..]
}

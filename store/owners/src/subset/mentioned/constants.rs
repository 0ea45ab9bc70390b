//! Finds the constants that may reach a tenant column. Numbers and short keys count only there.

use std::collections::{BTreeSet, HashMap, HashSet};

use tables::{
    schema::{Code, Fragment, Meaning, Piece, Schema, Statement},
    values::is_uuid,
};

use super::{KeyColumns, can_be_key, parts};

/// Number of times that the statements are read. An object can come before those that it uses.
const PASSES: usize = 3;

/// Knows the names that keys have in a schema. These are in lower case, without their schemas.
pub struct Constants<'a> {
    schema: &'a Schema,
    tenant_columns: HashSet<String>,
    all_columns: HashSet<String>,
    /// Objects that have or take keys, each with the further names that these have there.
    holders: HashMap<String, BTreeSet<String>>,
    has_numbers: bool,
}

/// Returns one text for the spellings of a key.
pub(super) fn plain(key: &str) -> String {
    let key = key.trim().to_lowercase();
    let number = match key.strip_prefix("0x") {
        Some(digits) => u32::from_str_radix(digits, 16).ok().map(f64::from),
        None => key
            .parse()
            .ok()
            .filter(|number: &f64| number.abs() <= u32::MAX.into()),
    };
    number.map_or(key, |number| number.to_string())
}

impl<'a> Constants<'a> {
    pub fn new(schema: &'a Schema, keys: &KeyColumns) -> Self {
        let mut names = Self::of_columns(schema, keys);
        let statements = schema.statements().iter();
        let statements = statements.filter(|statement| !statement.defines_columns());
        let callable: Vec<Piece<'_>> = statements
            .flat_map(|statement| schema.pieces(statement))
            .filter(|piece| piece.is_routine() || piece.kind == "view")
            .collect();
        for piece in callable.iter().cycle().take(callable.len() * (PASSES - 1)) {
            if let Some(aliases) = names.aliases(piece) {
                names.holders.insert(short(&piece.name), aliases);
            }
        }
        names
    }

    /// Returns true if a piece has a constant that can be the key of a tenant, and others than that tenant would get the piece.
    pub fn has_key(&self, statement: &Statement, piece: &Piece<'_>) -> bool {
        let fits = |text: &String| is_uuid(text) || self.has_numbers && text.parse::<u64>().is_ok();
        let loose = self.loose(statement, piece).into_iter().filter(fits);
        let compared = self.compared(piece).into_iter().map(str::to_owned);
        let keys = loose.chain(compared).filter(|key| can_be_key(key));
        let keys: BTreeSet<String> = keys.collect();
        if keys.len() != 1 {
            return !keys.is_empty();
        }

        let is_column = |name: &str| self.tenant_columns.contains(&name.to_lowercase());
        let limits = match &piece.owner {
            Some(table) if piece.kind == "check" && self.schema.with_ancestors(table).len() > 1 => {
                self.schema.limits(&piece.code.fragment(), &is_column)
            }
            _ => self.schema.limits_of_object(statement, &is_column),
        };
        !limits.iter().any(|limit| keys.contains(limit))
    }

    /// Returns the constants that may reach a tenant column in any way.
    pub(super) fn loose(&self, statement: &Statement, piece: &Piece<'_>) -> Vec<String> {
        let code = &piece.code;
        let constants = match &*piece.kind {
            _ if piece.is_structure => return Vec::new(),
            "comment" => return self.in_comment(statement, piece),
            "default" if self.is_default_of_key(piece) => {
                code.loose_constants(&|_| Meaning::Unknown)
            }
            "default" => Vec::new(),
            // The options of an index are amounts.
            "index" if piece.owner.is_none() && !statement.body.mentions("WHERE") => Vec::new(),
            _ => self.aliases(piece).map_or_else(Vec::new, |aliases| {
                code.loose_constants(&|name| self.meaning(name, &aliases))
            }),
        };

        // A text can be a list.
        let items = (constants.into_iter()).flat_map(|text| text.split(['{', '[', ',', ']', '}']));
        items
            .map(str::to_owned)
            .chain(self.in_texts(code))
            .collect()
    }

    /// Returns the constants that a tenant column is compared with, or has as its default.
    fn compared<'p>(&self, piece: &'p Piece<'_>) -> Vec<&'p str> {
        if piece.kind == "comment" {
            return Vec::new();
        }
        if piece.kind == "default" {
            let constant = self.schema.default_constant(&piece.code);
            return (constant.into_iter())
                .filter(|_| self.is_default_of_key(piece))
                .collect();
        }
        self.aliases(piece).map_or_else(Vec::new, |aliases| {
            let is_column = |name: &str| self.meaning(name, &aliases) == Meaning::Wanted;
            self.schema.compared_with(&piece.code, &is_column)
        })
    }

    fn is_default_of_key(&self, piece: &Piece<'_>) -> bool {
        match &piece.column {
            Some(column) => self.tenant_columns.contains(&column.to_lowercase()),
            None => self.holders.contains_key(&short(&piece.name)),
        }
    }

    fn of_columns(schema: &'a Schema, keys: &KeyColumns) -> Self {
        let columns = schema.tables.iter().flat_map(|table| &table.columns);
        let mut names = Self {
            schema,
            tenant_columns: HashSet::new(),
            all_columns: columns.map(|column| column.name.to_lowercase()).collect(),
            holders: HashMap::new(),
            has_numbers: keys.domains(schema).any(|domain| domain.is_number()),
        };
        let tenants = keys.tenants.as_ref().map(|(table, _)| *table);
        for &(table, position) in &keys.all {
            let table = &schema.tables[table];
            let column = &table.columns[position];
            let own = names.holders.entry(short(table.name())).or_default();
            if table.primary == [position] || Some(table.index) == tenants {
                own.insert(column.name.to_lowercase());
                continue;
            }
            names.tenant_columns.insert(column.name.to_lowercase());
            // A domain, or a function in the default, can supply a key.
            let default = table
                .description
                .row_columns()
                .nth(position)
                .and_then(|column| column.default.as_deref());
            let default = Fragment::parse(schema.syntax, default.unwrap_or_default());
            for name in default
                .function_names()
                .chain(column.domain.named.iter().map(String::as_str))
            {
                names.holders.entry(short(name)).or_default();
            }
        }
        names
    }

    /// Returns the further names that keys have in some code, or `None` if it has nothing to do with them.
    fn aliases(&self, piece: &Piece<'_>) -> Option<BTreeSet<String>> {
        let code = &piece.code;
        let names = code.names().map(str::to_lowercase);
        let names: HashSet<String> = names.chain(piece.owner.as_deref().map(short)).collect();
        let used = Vec::from_iter(names.iter().filter_map(|name| self.holders.get(name)));
        // A setting or a variable has a name such as `current_tenant`.
        let stems = Vec::from_iter(
            self.tenant_columns
                .iter()
                .map(|name| name.trim_end_matches("_id")),
        );
        let is_related = |name: &String| {
            self.tenant_columns.contains(name) || name.split('_').any(|word| stems.contains(&word))
        };
        if used.is_empty() && !names.iter().any(is_related) {
            return None;
        }
        let mut aliases = BTreeSet::from_iter(used.into_iter().flatten().cloned());
        // Most tables have an `id`, so a join on it says nothing.
        let new = code.aliases(&|name| {
            self.meaning(name, &aliases) == Meaning::Wanted && !name.eq_ignore_ascii_case("id")
        });
        aliases.extend(new.into_iter().map(str::to_lowercase));
        Some(aliases)
    }

    fn meaning(&self, name: &str, aliases: &BTreeSet<String>) -> Meaning {
        match name.to_lowercase() {
            name if self.tenant_columns.contains(&name) || aliases.contains(&name) => {
                Meaning::Wanted
            }
            name if self.all_columns.contains(&name) => Meaning::OtherColumn,
            _ => Meaning::Unknown,
        }
    }

    fn in_texts(&self, code: &Code<'_>) -> Vec<String> {
        let texts = code.texts().filter(|text| self.has_column(text));
        texts.flat_map(without_parameters).collect()
    }

    fn in_comment(&self, statement: &Statement, piece: &Piece<'_>) -> Vec<String> {
        let mut remarks = statement.remarks_on(&|name| self.has_column(name));
        if self.has_column(&piece.name) {
            remarks.extend(piece.code.texts());
        }
        let words = remarks.into_iter().flat_map(without_parameters);
        words.chain(self.in_texts(&piece.code)).collect()
    }

    fn has_column(&self, text: &str) -> bool {
        without_escapes(text)
            .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
            .any(|word| self.tenant_columns.contains(&word.to_lowercase()))
    }
}

/// Returns the words of a text, but not the number in `$1`.
fn without_parameters(text: &str) -> Vec<String> {
    parts(&without_escapes(text).replace('$', " parameter"))
}

fn without_escapes(text: &str) -> String {
    text.replace("\\n", " ").replace("\\t", " ")
}

fn short(name: &str) -> String {
    name.rsplit('.').next().unwrap_or_default().to_lowercase()
}

//! Finds the constants that may reach a tenant column. Numbers and short keys count only there.

use std::collections::{BTreeSet, HashMap, HashSet};

use tables::schema::{Code, Fragment, Meaning, Object, Schema, Statement};

use super::parts;

/// Number of times that the statements are read. An object can come before those that it uses.
const PASSES: usize = 3;

/// Names in lower case, without their schemas.
#[derive(Default)]
struct Names {
    tenant_columns: HashSet<String>,
    all_columns: HashSet<String>,
    /// Objects that have or take keys, each with the further names that these have there.
    holders: HashMap<String, BTreeSet<String>>,
}

/// Returns the positions of statements by the [`plain`] form of their constants. `columns` are all that hold keys.
pub(super) fn find(
    schema: &Schema,
    columns: &[(usize, usize)],
    tenants: Option<usize>,
) -> HashMap<String, Vec<usize>> {
    let all = Vec::from_iter(
        schema
            .statements()
            .iter()
            .map(|statement| (statement, schema.code(statement))),
    );
    let mut names = Names::new(schema, columns, tenants);
    for _ in 1..PASSES {
        for (statement, code) in &all {
            let aliases = code.as_ref().and_then(|code| names.aliases(code));
            names
                .holders
                .extend(aliases.and_then(|aliases| Some((callable(statement)?, aliases))));
        }
    }
    let mut found = HashMap::<_, Vec<_>>::new();
    for (at, (statement, code)) in all
        .iter()
        .enumerate()
        .filter(|(_, (statement, _))| !statement.is_of_export(schema.syntax))
    {
        let constants = code.as_ref().map_or_else(
            || names.in_declaration(statement),
            |code| names.in_code(code),
        );
        for constant in constants.iter().filter(|constant| !constant.is_empty()) {
            found.entry(plain(constant)).or_default().push(at);
        }
    }
    found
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

impl Names {
    fn new(schema: &Schema, columns: &[(usize, usize)], tenants: Option<usize>) -> Self {
        let mut names = Self::default();
        names.all_columns.extend(
            schema
                .tables
                .iter()
                .flat_map(|table| &table.columns)
                .map(|column| column.name.to_lowercase()),
        );
        for &(table, position) in columns {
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
    fn aliases(&self, code: &Code<'_>) -> Option<BTreeSet<String>> {
        let names = HashSet::<_>::from_iter(code.names().map(str::to_lowercase));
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

    fn in_code(&self, code: &Code<'_>) -> Vec<String> {
        let loose = self
            .aliases(code)
            .map(|aliases| code.loose_constants(&|name| self.meaning(name, &aliases)));
        // A text can be a list.
        let items = loose
            .into_iter()
            .flatten()
            .flat_map(|text| text.split(['{', '[', ',', ']', '}']));
        let words = code
            .texts()
            .filter(|text| self.has_column(text))
            .flat_map(without_parameters);
        items.map(str::to_owned).chain(words).collect()
    }

    fn in_declaration(&self, statement: &Statement) -> Vec<String> {
        let is_about_column = statement.is_comment()
            && statement
                .contents()
                .any(|content| self.has_column(content.text));
        let texts = statement.contents().filter(|content| {
            content.is_free_text && (is_about_column || self.has_column(content.text))
        });
        let remarks = statement.remarks_on(&|name| self.has_column(name));
        texts
            .map(|content| content.text)
            .chain(remarks)
            .flat_map(without_parameters)
            .collect()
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

fn callable(statement: &Statement) -> Option<String> {
    let objects = [
        Object::View,
        Object::MaterializedView,
        Object::Function,
        Object::Procedure,
    ];
    Some(short(
        &objects
            .into_iter()
            .find_map(|object| statement.created(object))?,
    ))
}

fn short(name: &str) -> String {
    name.rsplit('.').next().unwrap_or_default().to_lowercase()
}

//! Names, types and rights of the options in a group.

use operations::settings::{Key, Kind, Settings};
use serde_json::{Value, json};
use utoipa::openapi::{RefOr, Schema};

/// Options that no request has, because the server must never get a key that decrypts.
const SECRETS: [&str; 3] = ["identity", "passphrase", "passphrase-file"];

#[derive(Debug)]
pub(super) struct Table {
    /// Names in the API, in the order of `keys`.
    pub(super) names: &'static [&'static str],
    keys: Vec<Key>,
    help: fn(clap::Command) -> clap::Command,
    pub(super) for_tenants: &'static [&'static str],
    shown: &'static [&'static str],
}

impl PartialEq for Table {
    fn eq(&self, other: &Self) -> bool {
        self.names == other.names
    }
}

impl Table {
    /// Creates a table of some options of `T`, all for the operator. Its names are never freed.
    pub(super) fn new<T: clap::Args>(mut keys: Vec<Key>, except: &[&str]) -> Self {
        keys.retain(|key| !SECRETS.contains(&key.name) && !except.contains(&key.name));
        let names = keys.iter().map(|key| &*key.name.replace('-', "_").leak());
        Self {
            names: names.collect::<Vec<_>>().leak(),
            keys,
            help: T::augment_args,
            for_tenants: &[],
            shown: &[],
        }
    }

    /// Marks options as allowed for tenants. If one can name a file or an address, `Resources` must check its value.
    pub(super) fn for_tenants(self, for_tenants: &'static [&'static str]) -> Self {
        Self {
            for_tenants,
            ..self
        }
    }

    /// Marks options of the operator as common.
    pub(super) fn shown(self, shown: &'static [&'static str]) -> Self {
        Self { shown, ..self }
    }

    pub(super) fn is_for_tenants(&self, name: &str) -> bool {
        self.for_tenants.contains(&name)
    }

    /// Returns true for an option that every answer has, and that PUT resets if a plan leaves it out.
    pub(super) fn is_common(&self, name: &str) -> bool {
        self.is_for_tenants(name) || self.shown.contains(&name)
    }

    /// Returns the common options, none of them set.
    pub(super) fn empty_values(&self) -> Settings {
        let common = self.for_tenants.iter().chain(self.shown);
        common
            .map(|&name| (name.to_owned(), join(self.key(name), Vec::new())))
            .collect()
    }

    /// Fails unless a value has the type that the schema gives it.
    pub(super) fn check_type(&self, name: &str, value: &Value) -> Result<(), String> {
        let key = self.key(name);
        let fits = |item: &Value| match key.kind {
            Kind::Flag => item.is_boolean(),
            Kind::Number => item
                .as_u64()
                .is_some_and(|number| number <= u32::MAX.into()),
            Kind::Path | Kind::Text => item.is_string(),
        };
        let is_right = match value {
            Value::Array(items) => key.is_list && items.iter().all(fits),
            Value::Null => !key.is_list && key.kind != Kind::Flag,
            item => !key.is_list && fits(item),
        };
        is_right
            .then_some(())
            .ok_or_else(|| format!("`{name}` has the wrong type"))
    }

    /// Converts a value of `plans.toml`, which also allows a text for a list or a number.
    pub(super) fn convert(&self, name: &str, value: &Value) -> Result<Value, String> {
        let key = self.key(name);
        let value = join(key, key.values(value).map_err(|error| error.to_string())?);
        self.check_type(name, &value).map(|()| value)
    }

    pub(super) fn schema(&self, description: &str) -> RefOr<Schema> {
        let command = (self.help)(clap::Command::new(""));
        let property = |(&name, key): (&&str, &Key)| {
            let mut schema = match key.kind {
                Kind::Flag => json!({ "type": "boolean" }),
                _ if key.is_list => json!({ "type": "array", "items": { "type": "string" } }),
                Kind::Number => {
                    json!({ "type": ["integer", "null"], "format": "int32", "minimum": 0 })
                }
                Kind::Path | Kind::Text => json!({ "type": ["string", "null"] }),
            };
            schema["description"] = match self.is_for_tenants(name) {
                true => help(&command, key),
                false => help(&command, key) + " Only for the operator.",
            }
            .into();
            (name.to_owned(), schema)
        };
        let properties: Settings = self.names.iter().zip(&self.keys).map(property).collect();
        let schema = json!({
            "type": "object",
            "description": description,
            "properties": properties,
            "additionalProperties": false,
        });
        serde_json::from_value(schema).expect("it is a valid schema")
    }

    fn key(&self, name: &str) -> &Key {
        let place = self.names.iter().position(|known| *known == name);
        &self.keys[place.expect("callers use the names of the table")]
    }
}

/// Returns the value of an option that has these items.
fn join(key: &Key, mut items: Vec<Value>) -> Value {
    match key.kind {
        Kind::Flag => (!items.is_empty()).into(),
        _ if key.is_list => items.into(),
        _ => items.pop().unwrap_or_default(),
    }
}

/// Returns the help of an option, after the form of its value.
fn help(command: &clap::Command, key: &Key) -> String {
    let option = command
        .get_arguments()
        .find(|option| option.get_long() == Some(key.name));
    let option = option.expect("the command line has each option");
    let text = option
        .get_help()
        .map(ToString::to_string)
        .unwrap_or_default();
    let text = text.replace("; can be repeated", "");
    match option.get_value_names().filter(|_| key.kind != Kind::Flag) {
        Some([form]) => format!("`{form}`: {text}."),
        _ => format!("{text}."),
    }
}

//! Finds the names and types of options by watching what their struct asks of a deserializer.

use std::{any::type_name, fmt, iter::once, path::PathBuf};

use serde::de::{
    self, DeserializeOwned, Deserializer, IntoDeserializer, Visitor,
    value::{MapDeserializer, SeqDeserializer},
};

/// Option of a use case.
#[derive(Clone, Debug)]
pub struct Key {
    /// Name on the command line, without `--`.
    pub name: &'static str,
    pub kind: Kind,
    pub is_list: bool,
    /// Fields of the structs that contain the option.
    pub(super) groups: Vec<&'static str>,
}

/// Type of the values of an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Flag,
    Number,
    Path,
    Text,
}

impl Key {
    pub const fn new(name: &'static str, kind: Kind, is_list: bool) -> Self {
        Self {
            name,
            kind,
            is_list,
            groups: Vec::new(),
        }
    }
}

/// Returns the options in `T` and in the structs that it contains, in the order of their fields.
#[must_use]
pub fn keys<T: DeserializeOwned>() -> Vec<Key> {
    below::<T>(&[])
}

fn below<T: DeserializeOwned>(path: &[&'static str]) -> Vec<Key> {
    match (T::deserialize(Probe(path)), path) {
        (Err(Found::Group(fields)), _) => (fields.iter())
            .flat_map(|field| below::<T>(&[path, &[*field]].concat()))
            .collect(),
        (Err(Found::Value(kind, is_list)), [groups @ .., name]) => vec![Key {
            groups: groups.to_vec(),
            ..Key::new(name, kind, is_list)
        }],
        _ => Vec::new(),
    }
}

/// Deserializer that follows a path of fields, and fails with the type at its end.
struct Probe<'a>(&'a [&'static str]);

#[derive(Debug, thiserror::Error)]
#[error("{self:?}")]
enum Found {
    Group(&'static [&'static str]),
    /// A value, or with `true` a list of them.
    Value(Kind, bool),
    Nothing,
}

impl de::Error for Found {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::Nothing
    }
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Found;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Found> {
        let kind = match type_name::<V::Value>() {
            "bool" => Kind::Flag,
            "u8" | "u16" | "u32" | "u64" | "usize" | "i32" | "i64" => Kind::Number,
            name if name == type_name::<PathBuf>() => Kind::Path,
            _ => Kind::Text,
        };
        Err(Found::Value(kind, false))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Found> {
        visitor.visit_some(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Found> {
        match visitor.visit_seq(SeqDeserializer::new(once(self))) {
            Err(Found::Value(kind, _)) => Err(Found::Value(kind, true)),
            other => other,
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Found> {
        let (field, rest) = self.0.split_first().ok_or(Found::Group(fields))?;
        visitor.visit_map(MapDeserializer::new(once((*field, Probe(rest)))))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct tuple
        tuple_struct map enum identifier ignored_any
    }
}

impl IntoDeserializer<'_, Found> for Probe<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

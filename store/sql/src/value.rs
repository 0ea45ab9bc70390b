//! Values of parameters and results.

use std::{any::type_name, borrow::Cow, mem};

use crate::{Error, Result};

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Value {
    #[default]
    Null,
    /// SQLite stores and returns it as an integer.
    Boolean(bool),
    Integer(i64),
    Real(f64),
    Text(String),
    Bytes(Vec<u8>),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Row(pub Vec<Value>);

/// Type of a parameter. An integer above `i64::MAX` becomes `i64::MAX`.
pub trait ToValue {
    fn to_value(&self) -> Value;
}

pub trait FromValue: Sized {
    /// Returns `None` if the value does not fit.
    fn from_value(value: Value) -> Option<Self>;
}

impl Row {
    pub fn get<T: FromValue>(&self, column: usize) -> Result<T> {
        convert(self.0.get(column).cloned(), column)
    }

    /// Returns a value without copying it, and leaves NULL.
    pub fn take<T: FromValue>(&mut self, column: usize) -> Result<T> {
        convert(self.0.get_mut(column).map(mem::take), column)
    }
}

fn convert<T: FromValue>(value: Option<Value>, column: usize) -> Result<T> {
    let mismatch = || {
        Error::Conversion(format!(
            "column {column} is not of type {}",
            type_name::<T>()
        ))
    };
    value.and_then(T::from_value).ok_or_else(mismatch)
}

macro_rules! integers {
    ($($type:ty)*) => {$(
        impl ToValue for $type {
            fn to_value(&self) -> Value {
                Value::Integer(i64::try_from(*self).unwrap_or(i64::MAX))
            }
        }

        impl FromValue for $type {
            fn from_value(value: Value) -> Option<Self> {
                match value {
                    Value::Integer(number) => number.try_into().ok(),
                    _ => None,
                }
            }
        }
    )*};
}

integers!(u8 u16 u32 u64 usize i32 i64);

macro_rules! to_value {
    ($($type:ty: $value:ident => $result:expr,)*) => {$(
        impl ToValue for $type {
            fn to_value(&self) -> Value {
                let $value = self;
                $result
            }
        }
    )*};
}

to_value! {
    Value: value => value.clone(),
    bool: flag => Value::Boolean(*flag),
    f64: number => Value::Real(*number),
    str: text => Value::Text(text.to_owned()),
    String: text => Value::Text(text.clone()),
    Cow<'_, str>: text => Value::Text(text.to_string()),
    [u8]: bytes => Value::Bytes(bytes.to_vec()),
    Vec<u8>: bytes => Value::Bytes(bytes.clone()),
}

impl<const N: usize> ToValue for [u8; N] {
    fn to_value(&self) -> Value {
        Value::Bytes(self.to_vec())
    }
}

impl<T: ToValue + ?Sized> ToValue for &T {
    fn to_value(&self) -> Value {
        (**self).to_value()
    }
}

impl<T: ToValue> ToValue for Option<T> {
    fn to_value(&self) -> Value {
        self.as_ref().map_or(Value::Null, T::to_value)
    }
}

macro_rules! from_value {
    ($($type:ty { $($pattern:pat => $result:expr),* })*) => {$(
        impl FromValue for $type {
            fn from_value(value: Value) -> Option<Self> {
                match value {
                    $($pattern => Some($result),)*
                    _ => None,
                }
            }
        }
    )*};
}

from_value! {
    bool { Value::Boolean(flag) => flag, Value::Integer(number) => number != 0 }
    f64 { Value::Real(number) => number, Value::Integer(number) => number as f64 }
    String { Value::Text(text) => text }
    Vec<u8> { Value::Bytes(bytes) => bytes }
}

impl FromValue for Value {
    fn from_value(value: Value) -> Option<Self> {
        Some(value)
    }
}

impl<const N: usize> FromValue for [u8; N] {
    fn from_value(value: Value) -> Option<Self> {
        Vec::from_value(value)?.try_into().ok()
    }
}

impl<T: FromValue> FromValue for Option<T> {
    fn from_value(value: Value) -> Option<Self> {
        match value {
            Value::Null => Some(None),
            value => T::from_value(value).map(Some),
        }
    }
}

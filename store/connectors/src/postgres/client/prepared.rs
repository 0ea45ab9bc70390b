//! Statements with parameters, in the extended protocol and in UTF-8.

use std::{collections::HashMap, io, mem};

use bytes::BytesMut;
use postgres_protocol::{IsNull, message::frontend};
use sql::{Row, Value};

use super::{
    Client,
    message::{self, unexpected},
    values,
};
use crate::postgres::failure::Failure;

/// Number of statements above which a connection forgets all of them.
const STATEMENTS_MAX: usize = 256;

/// Text of a statement, and the types of its parameters.
type Key = (String, Vec<u32>);

/// Statements that one connection has prepared.
#[derive(Default)]
pub(crate) struct Statements {
    /// True if the next transaction can run in another process of the server, so that nothing is kept.
    is_pooled: bool,
    known: HashMap<Key, Prepared>,
    /// Names that the server has yet to close.
    forgotten: Vec<String>,
    last_number: u64,
}

#[derive(Default)]
struct Prepared {
    name: String,
    /// Format of each column. All are text until the first answer has named their types.
    formats: Vec<i16>,
}

#[derive(Default)]
pub(crate) struct Answer {
    pub(crate) rows: Vec<Row>,
    pub(crate) changes: u64,
    columns: Vec<values::Column>,
}

impl Statements {
    pub(crate) fn new(is_pooled: bool) -> Self {
        Self {
            is_pooled,
            ..Self::default()
        }
    }

    /// Runs statements in one round trip, up to the first that fails.
    pub(crate) fn run(
        &mut self,
        client: &mut Client,
        statements: &[(&str, &[Value])],
    ) -> Result<Vec<Answer>, Failure> {
        let keys: Vec<Key> = statements
            .iter()
            .map(|(sql, given)| {
                (
                    (*sql).to_owned(),
                    given.iter().map(values::type_of).collect(),
                )
            })
            .collect();
        let result = self.exchange(client, &keys, statements);
        // After an error, the server has skipped an unknown part of the request.
        if result.is_err() || self.known.len() > STATEMENTS_MAX {
            self.forgotten
                .extend(self.known.drain().map(|(_, one)| one.name));
        }
        for (key, answer) in keys.iter().zip(result.iter().flatten()) {
            if let Some(prepared) = self.known.get_mut(key) {
                prepared.formats = answer
                    .columns
                    .iter()
                    .map(|one| one.has_bytes().into())
                    .collect();
            }
        }
        result
    }

    fn exchange(
        &mut self,
        client: &mut Client,
        keys: &[Key],
        statements: &[(&str, &[Value])],
    ) -> Result<Vec<Answer>, Failure> {
        let mut request = BytesMut::new();
        for name in &self.forgotten {
            frontend::close(b'S', name, &mut request)?;
        }
        for (key, (_, given)) in keys.iter().zip(statements) {
            self.encode(key, given, &mut request)?;
        }
        frontend::sync(&mut request);
        client.send_request(&request)?;
        self.forgotten.clear();
        let mut answers = Vec::new();
        let mut next = Answer::default();
        client.read_answer(&mut |kind, body| {
            match kind {
                b'T' => next.columns = values::columns(body).ok_or_else(unexpected)?,
                b'D' => next.rows.push(values::row(body, &next.columns)?),
                b'C' | b'I' => {
                    next.changes = message::changes(body).unwrap_or(0);
                    answers.push(mem::take(&mut next));
                }
                _ => {}
            }
            Ok(())
        })?;
        if answers.len() != statements.len() {
            return Err(client.broken(unexpected()));
        }
        Ok(answers)
    }

    fn encode(&mut self, key: &Key, given: &[Value], request: &mut BytesMut) -> io::Result<()> {
        if let Some(prepared) = self.known.get(key) {
            return prepared.call(given, request);
        }
        let mut prepared = Prepared::default();
        if !self.is_pooled {
            self.last_number += 1;
            prepared.name = format!("s{}", self.last_number);
        }
        let (text, used) = values::number_placeholders(&key.0);
        // The server cannot infer the type of a parameter that does not occur.
        let types = (1..).zip(given).map(|(number, value)| match value {
            Value::Null | Value::Text(_) if !used.contains(&number) => values::TEXT,
            value => values::type_of(value),
        });
        frontend::parse(&prepared.name, &text, types, request)?;
        prepared.call(given, request)?;
        if !self.is_pooled {
            self.known.insert(key.clone(), prepared);
        }
        Ok(())
    }
}

impl Prepared {
    fn call(&self, given: &[Value], request: &mut BytesMut) -> io::Result<()> {
        let formats = given
            .iter()
            .map(|value| i16::from(matches!(value, Value::Bytes(_))));
        let write = |value: &Value, out: &mut BytesMut| {
            Ok(values::encode(value).map_or(IsNull::Yes, |bytes| {
                out.extend_from_slice(&bytes);
                IsNull::No
            }))
        };
        frontend::bind(
            "",
            &self.name,
            formats,
            given,
            write,
            self.formats.iter().copied(),
            request,
        )
        .map_err(|_| io::Error::other("the parameters of a statement are too large"))?;
        frontend::describe(b'P', "", request)?;
        frontend::execute("", 0, request)
    }
}

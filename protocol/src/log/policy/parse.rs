//! Parses policies.

use std::{collections::BTreeMap, str::FromStr};

use super::{
    GROUPS_MAX, Group, LOGS_MAX, Member, POLICY_SIZE_MAX, Policy, PolicyError, PolicyLog,
    PolicyWitness, WITNESSES_MAX,
};
use crate::{
    log::cosignature::CosignerKey,
    note::{SignerKey, TypedKey, VerifierKey},
};

/// Quorum that requires no witnesses.
const NONE: &[u8] = b"none";

type Items<'a> = Vec<&'a [u8]>;

/// A partly parsed policy.
#[derive(Default)]
struct Reader {
    logs: Vec<PolicyLog>,
    witnesses: Vec<PolicyWitness>,
    groups: Vec<Group>,
    /// Witnesses and groups by name. The flag is true if they are members of a group.
    names: BTreeMap<Vec<u8>, (Member, bool)>,
    quorum: Option<Option<Member>>,
}

pub(super) fn parse(policy: &[u8]) -> Result<Policy, PolicyError> {
    if policy.len() > POLICY_SIZE_MAX {
        return Err(PolicyError::TooLong);
    }
    let mut reader = Reader::default();
    let mut number = 0;
    for line in policy.split_inclusive(|&b| b == b'\n') {
        number += 1;
        reader.read(line, number)?;
    }
    Ok(Policy {
        logs: reader.logs,
        witnesses: reader.witnesses,
        groups: reader.groups,
        quorum: reader.quorum.ok_or(PolicyError::NoQuorum)?,
    })
}

impl Reader {
    fn read(&mut self, line: &[u8], number: usize) -> Result<(), PolicyError> {
        let wrong = |reason| PolicyError::Line {
            line: number,
            reason,
        };
        let line = line.strip_suffix(b"\n");
        let line = line.ok_or(wrong("the last newline is missing"))?;
        if line.iter().any(|b| b.is_ascii_control() && *b != b'\t') {
            return Err(wrong("it contains a control character"));
        }
        let items: Items<'_> = line
            .split(|b| matches!(b, b' ' | b'\t'))
            .filter(|item| !item.is_empty())
            .collect();
        let Some((keyword, items)) = items.split_first() else {
            return Ok(());
        };
        match (*keyword, items) {
            (comment, _) if comment.starts_with(b"#") => Ok(()),
            (b"log", [key]) => self.log(key, None, number),
            (b"log", [key, url]) => self.log(key, Some(url), number),
            (b"witness", [name, key]) => self.witness(name, key, None, number),
            (b"witness", [name, key, url]) => self.witness(name, key, Some(url), number),
            (b"group", [name, needed, members @ ..]) => {
                self.group(name, needed, members).map_err(wrong)
            }
            (b"quorum", [name]) => self.quorum(name).map_err(wrong),
            (b"log" | b"witness" | b"group" | b"quorum", _) => Err(wrong("wrong number of words")),
            _ => Err(wrong("unknown keyword")),
        }
    }

    fn log(&mut self, key: &[u8], url: Option<&&[u8]>, line: usize) -> Result<(), PolicyError> {
        let wrong = |reason| PolicyError::Line { line, reason };
        let key: VerifierKey = parse_key(key, line)?;
        if self.logs.len() >= LOGS_MAX {
            return Err(wrong("too many logs"));
        }
        if self.logs.iter().any(|log| log.key.public() == key.public()) {
            return Err(wrong("another log has the same key"));
        }
        let url = url.map(|url| url.to_vec());
        self.logs.push(PolicyLog { key, url });
        Ok(())
    }

    fn witness(
        &mut self,
        name: &[u8],
        key: &[u8],
        url: Option<&&[u8]>,
        line: usize,
    ) -> Result<(), PolicyError> {
        let wrong = |reason| PolicyError::Line { line, reason };
        let key: CosignerKey = parse_key(key, line)?;
        let mut before = self.witnesses.iter();
        if before.any(|witness| witness.key.public() == key.public()) {
            return Err(wrong("another witness has the same key"));
        }
        let index = self.witnesses.len();
        if index >= WITNESSES_MAX {
            return Err(wrong("too many witnesses"));
        }
        self.define(name, Member::Witness(index)).map_err(wrong)?;
        self.witnesses.push(PolicyWitness {
            name: name.to_vec(),
            key,
            url: url.map(|url| url.to_vec()),
        });
        Ok(())
    }

    fn group(&mut self, name: &[u8], needed: &[u8], names: &[&[u8]]) -> Result<(), &'static str> {
        let needed = match needed {
            b"all" => names.len(),
            b"any" => 1,
            digits => parse_number(digits).ok_or("expected `all`, `any` or a number")?,
        };
        if !(1..=names.len()).contains(&needed) {
            return Err("the number of required members is out of range");
        }
        let mut members = Vec::with_capacity(names.len());
        for name in names {
            let (member, taken) = self.names.get_mut(*name).ok_or("unknown member")?;
            if std::mem::replace(taken, true) {
                return Err("a member occurs twice, or is in another group");
            }
            members.push(*member);
        }
        let index = self.groups.len();
        if index >= GROUPS_MAX {
            return Err("too many groups");
        }
        self.define(name, Member::Group(index))?;
        self.groups.push(Group { needed, members });
        Ok(())
    }

    fn quorum(&mut self, name: &[u8]) -> Result<(), &'static str> {
        if self.quorum.is_some() {
            return Err("there are two quorums");
        }
        self.quorum = Some(match self.names.get(name) {
            _ if name == NONE => None,
            Some((member, _)) => Some(*member),
            None => return Err("unknown witness or group"),
        });
        Ok(())
    }

    fn define(&mut self, name: &[u8], member: Member) -> Result<(), &'static str> {
        if name == NONE {
            return Err("the name `none` is reserved");
        }
        match self.names.insert(name.to_vec(), (member, false)) {
            Some(_) => Err("the name is already in use"),
            None => Ok(()),
        }
    }
}

fn parse_key<K: TypedKey>(key: &[u8], line: usize) -> Result<SignerKey<K>, PolicyError> {
    let text = std::str::from_utf8(key).map_err(|_| PolicyError::Line {
        line,
        reason: "the key is not UTF-8",
    })?;
    SignerKey::from_str(text).map_err(|error| PolicyError::Key { line, error })
}

/// Parses a number in its canonical form.
fn parse_number(digits: &[u8]) -> Option<usize> {
    let text = std::str::from_utf8(digits).ok()?;
    let number: usize = text.parse().ok()?;
    (number.to_string() == text).then_some(number)
}

//! A plan has the options of the command line, with the same types, values and defaults.

use std::{any::TypeId, fmt::Debug, path::PathBuf};

use clap::{Arg, ArgAction, Args, Command, builder::Resettable};
use operations::{
    copy, drill, export, forget, pin,
    plan::Stage,
    settings::{self, Key, Kind, Settings},
    verify,
};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Value for the argument that names a snapshot or a source.
const CID: &str = "bafybeigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi";
/// Values to try. Each option must accept one of them, or list its own.
const VALUES: [&str; 11] = [
    "3", "+3", "1.5G", "2d", "5%", "a=1", "a,b", "/x", "tab", "utf-8", "embedded",
];

#[test]
fn every_option_is_a_key_with_the_same_type_values_and_default() {
    assert_same::<export::Options>(
        Stage::Export,
        "sources",
        "backend car commit-every draft dry-run erasures identity ignore-erasures kubo-auth pin-service stdin-name wait",
    );
    assert_same::<verify::Options>(
        Stage::Verify,
        "input",
        "all cache credentials endpoint from live-copies node region swarm-key",
    );
    assert_same::<copy::Options>(Stage::Copy, "snapshots", "");
    assert_same::<pin::Options>(Stage::Pin, "snapshot", "");
    assert_same::<drill::Options>(Stage::Drill, "snapshot", "differences statement");
    assert_same::<forget::Options>(
        Stage::Forget,
        "snapshots",
        "dry-run erase identity passphrase-file prune tag",
    );
}

/// Compares the parser of a use case with its keys. `positional` names the argument without `--`, and `absent` the options that
/// no plan may set.
fn assert_same<T: Args + DeserializeOwned + Debug>(stage: Stage, positional: &str, absent: &str) {
    // Each option is tried alone.
    let mut command = T::augment_args(Command::new("souverain")).mut_args(|arg| {
        arg.required(false)
            .requires(Resettable::Reset)
            .conflicts_with(Resettable::Reset)
    });
    let args: Vec<Arg> = command.get_arguments().cloned().collect();
    let mut compare = |setting: Option<(&str, Value)>| {
        let word = setting.as_ref().map(|(name, value)| match value.as_str() {
            Some(text) => format!("--{name}={text}"),
            None => format!("--{name}"),
        });
        let words = ["souverain", CID].into_iter().chain(word.as_deref());
        let Ok(matches) = command.try_get_matches_from_mut(words) else {
            return false;
        };
        let given = setting.into_iter().chain([(positional, CID.into())]);
        let given = Settings::from_iter(given.map(|(name, value)| (name.to_owned(), value)));
        let (read, parsed) = (settings::read::<T>(&given), T::from_arg_matches(&matches));
        assert_eq!(format!("{read:?}"), format!("{parsed:?}"), "{word:?}");
        true
    };
    assert!(compare(None), "{stage:?}");

    let (mut keys, mut without_key) = (stage.keys(), Vec::new());
    for arg in &args {
        let Some(name) = arg.get_long() else { continue };
        let Some(key) = keys.extract_if(.., |key| key.name == name).next() else {
            without_key.push(name);
            continue;
        };
        assert_same_type(&key, arg);
        let accepted = values(&key, arg)
            .into_iter()
            .filter(|value| compare(Some((name, value.clone()))));
        assert_ne!(accepted.count(), 0, "{stage:?}: no value suits {name}");
    }
    without_key.sort_unstable();
    assert_eq!(without_key.join(" "), absent, "{stage:?}");
    assert!(keys.is_empty(), "no options: {keys:?}");
}

fn assert_same_type(key: &Key, arg: &Arg) {
    let is_flag = matches!(arg.get_action(), ArgAction::SetTrue);
    let is_list = matches!(arg.get_action(), ArgAction::Append);
    let is_path = arg.get_value_parser().type_id() == TypeId::of::<PathBuf>();
    let found = (key.kind == Kind::Flag, key.is_list, key.kind == Kind::Path);
    assert_eq!(found, (is_flag, is_list, is_path), "{key:?}");
}

fn values(key: &Key, arg: &Arg) -> Vec<Value> {
    if key.kind == Kind::Flag {
        return vec![true.into()];
    }
    let own = arg.get_possible_values();
    let own = own.iter().flat_map(|value| value.get_name_and_aliases());
    own.chain(VALUES).map(Value::from).collect()
}

use super::*;
use owners::{subset::RowSet, toml_file::from_toml};

#[derive(Deserialize)]
struct Vectors {
    vector: Vec<Vector>,
}

#[derive(Deserialize)]
struct Vector {
    rule: Rule,
    input: String,
    output: Option<String>,
}

fn keys() -> Keys {
    Keys::derive(&std::array::from_fn(|position| position as u8))
}

#[test]
fn published_vectors_hold() {
    let (keys, domain) = (&keys(), &Type::default());
    for Vector {
        mut rule,
        input,
        output,
    } in from_toml::<Vectors>(include_str!("../../vectors.toml"))
        .unwrap()
        .vector
    {
        rule.transformer
            .complete(&mut |_| Ok("Lyon;France;*\nBonn;Germany;*".to_owned()))
            .unwrap();
        let found = rule
            .transformer
            .apply(
                Some(Value::text(&input)),
                Context {
                    keys,
                    domain,
                    row: None,
                    identifiers: None,
                },
            )
            .unwrap();
        assert_eq!(
            found.map(|value| value.text.into_owned()),
            output,
            "{input}: {rule:?}"
        );
    }
}

#[test]
fn word_lists_are_frozen() {
    let words: Vec<&str> = owners::name_lists::name_lists()
        .flatten()
        .flatten()
        .copied()
        .collect();
    assert_eq!(
        &blake3::hash(words.join(" ").as_bytes()).to_hex()[..16],
        "1981bf24b08e77ba"
    );
}

#[test]
fn all_ids_have_different_pseudonyms_of_the_same_type() {
    let (keys, mut seen, mut unchanged) = (keys(), RowSet::default(), 0);
    let last: u64 = part::size(100_000, 10_000_000);
    for id in 1..=last {
        let new: u64 = permute::apply(&id.to_string(), &keys.permute)
            .unwrap()
            .parse()
            .unwrap();
        assert!(
            !seen.contains(new) && new.ilog10() == id.ilog10() && (new < 1 << 15) == (id < 1 << 15),
            "{id}"
        );
        seen.insert(new);
        unchanged += u32::from(new == id);
    }
    assert!(unchanged < 30, "{unchanged}");
}

proptest::proptest! {
    #[test]
    fn permutation_keeps_the_format_and_ignores_case(text in "[a-zA-Z0-9 @€-]{0,70}") {
        let permuted = |text: &str| permute::apply(text, &keys().permute).unwrap();
        let format = |text: &str| text.replace(char::is_lowercase, "a").replace(char::is_uppercase, "A").replace(char::is_numeric, "0");
        assert_eq!(format(&permuted(&text)), format(&text));
        assert_eq!(permuted(&text).to_lowercase(), permuted(&text.to_lowercase()));
    }
}

//! Sizes and rates in bytes, as users write them. `docs/text-files.md` lists the units.

/// Prefixes of units, each a thousand or 1024 times the one before it.
const PREFIXES: &str = "kmgt";
/// Digits of a fraction after these are less than a byte in every unit.
const FRACTION_LEN_MAX: usize = 18;

/// Reason why a text is not a size or a rate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SizeError {
    #[error("not a size such as 500K, 1.5G or 10MB")]
    NoNumber,
    #[error("unknown unit {0:?}: K, M, G, T and KiB or Kio count by 1024, and KB or Ko by 1000")]
    UnknownUnit(String),
    #[error("`{0}` means bits: write the number of bytes, with a unit such as MB or MiB")]
    Bits(String),
    #[error("`{separator}` can separate thousands or decimals: write {thousands} or {decimals}")]
    ThousandsOrDecimals {
        separator: char,
        thousands: String,
        decimals: String,
    },
    #[error("the number has several separators: write it with at most a decimal point")]
    Separators,
    #[error("a comma separates rates, so it cannot be a decimal comma: write {0}")]
    CommaInRate(String),
    #[error("this is a fraction of a byte: write a larger unit, as in 1.5M")]
    FractionOfByte,
    #[error("the size is too large")]
    TooLarge,
}

/// Parses a number of bytes, such as `500K`, `1.5GiB` or `1,5 Mo`. Rounds down to whole bytes.
pub fn parse(text: &str) -> Result<u64, SizeError> {
    let text = crate::text::trim(text);
    let is_unit = |c: char| !c.is_ascii_digit() && !is_space(c) && !matches!(c, '.' | ',');
    let (number, unit) = text.split_at(text.find(is_unit).unwrap_or(text.len()));
    let (whole, fraction) = split_number(number.trim_end(), unit)?;
    let factor = u128::from(factor(unit)?);
    let fraction = fraction.trim_end_matches('0');
    let kept = &fraction[..fraction.len().min(FRACTION_LEN_MAX)];
    let value = |digits: &str| format!("0{digits}").parse::<u64>().map(u128::from);
    let part = value(kept).expect("at most 18 digits") * factor / 10_u128.pow(kept.len() as u32);
    let bytes = value(&whole).map_err(|_| SizeError::TooLarge)? * factor + part;
    if !fraction.is_empty() && (factor == 1 || bytes == 0) {
        return Err(SizeError::FractionOfByte);
    }
    u64::try_from(bytes).map_err(|_| SizeError::TooLarge)
}

/// Parses a number of bytes per second: a size without a comma, which `/s` may follow.
pub fn parse_rate(text: &str) -> Result<u64, SizeError> {
    let text = text.trim();
    let size = text.strip_suffix("/s").or(text.strip_suffix("/S"));
    let bytes = parse(size.unwrap_or(text))?;
    if text.contains(',') {
        return Err(SizeError::CommaInRate(text.replace(',', ".")));
    }
    // `10mb` is a size in lower case, but `10mb/s` is how providers state bits.
    match size.is_some_and(|size| size.trim_end().ends_with('b')) {
        true => {
            let unit = text.trim_start_matches(|c: char| !c.is_alphabetic());
            Err(SizeError::Bits(unit.to_owned()))
        }
        false => Ok(bytes),
    }
}

/// French puts a no-break space, or a narrow one, between thousands and before a unit.
fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\u{a0}' | '\u{202f}' | '\u{2009}')
}

/// Returns the digits before and after the decimal separator.
fn split_number<'a>(number: &'a str, unit: &str) -> Result<(String, &'a str), SizeError> {
    let (whole, fraction) = number.split_once(['.', ',']).unwrap_or((number, ""));
    if fraction.contains(['.', ',']) {
        return Err(SizeError::Separators);
    }
    let mut groups = whole.split(is_space);
    let first = groups.next().unwrap_or_default();
    if !number.ends_with(|c: char| c.is_ascii_digit())
        || fraction.contains(is_space)
        || !groups.all(|group| group.len() == 3 && first.len() <= 3)
    {
        return Err(SizeError::NoNumber);
    }
    if fraction.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0') {
        let decimals = match fraction.trim_end_matches('0') {
            "" => format!("{whole}{unit}"),
            short if short.len() < 3 => format!("{whole}.{short}{unit}"),
            _ => format!("{whole}.{fraction}0{unit}"),
        };
        return Err(SizeError::ThousandsOrDecimals {
            separator: if number.contains(',') { ',' } else { '.' },
            thousands: format!("{whole}{fraction}{unit}"),
            decimals,
        });
    }
    Ok((whole.replace(is_space, ""), fraction))
}

/// Returns the number of bytes in a unit.
fn factor(unit: &str) -> Result<u64, SizeError> {
    let lower = unit.to_ascii_lowercase();
    let (power, rest) = match lower.chars().next().and_then(|first| PREFIXES.find(first)) {
        Some(index) => (index as u32 + 1, &lower[1..]),
        None => (0, &*lower),
    };
    let is_bits = rest.trim_start_matches('i').starts_with("bit")
        || unit.ends_with("bps")
        || (matches!(rest, "b" | "ib") && unit.ends_with('b') && unit != lower);
    match rest {
        _ if is_bits => Err(SizeError::Bits(unit.to_owned())),
        "" => Ok(1024_u64.pow(power)),
        "i" | "ib" | "io" if power > 0 => Ok(1024_u64.pow(power)),
        "b" | "o" => Ok(1000_u64.pow(power)),
        "byte" | "bytes" | "octet" | "octets" if power == 0 => Ok(1),
        _ => Err(SizeError::UnknownUnit(unit.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_sizes_as_people_write_them() {
        for (bytes, texts) in [
            (0, &["0", "0B", "0.0G"][..]),
            (7, &["7", "007", "7B", "7 o", "7 octets", "7.0"]),
            (1000, &["1KB", "1kB", "1kb", "1 Ko", "1 000"]),
            (1024, &["1K", "1k", "1KiB", "1kib", "1KIB", "1 Kio", "1Ki"]),
            (1126, &["1.1K"]),
            (128 << 10, &["0.125M", ".125M"]),
            (1_000_000, &["1 Mo", "1\u{a0}Mo", "1MO", "1\u{202f}000 ko"]),
            (3 << 29, &["1.5G", "1,5 Gio", "1.5000g", " 1536M\r\n"]),
            (2 << 40, &["2T", "2TiB"]),
            (u64::MAX, &["18446744073709551615"]),
        ] {
            for text in texts {
                assert_eq!(parse(text), Ok(bytes), "{text}");
            }
        }
        assert_eq!(parse_rate("2MB/s"), Ok(2_000_000));
        assert_eq!(parse_rate("1.5 Mio/s"), Ok(3 << 19));
    }

    #[test]
    fn names_the_cause_of_a_refusal() {
        for (cause, texts) in [
            ("not a size", &["", "M", "-1", "1.G", "1 5M", "1. 5M"][..]),
            ("unknown unit", &["1e6", "1X", "1iB", "1MiB/s", "1é"]),
            ("means bits", &["1Mb", "1Gib", "10Mbit", "10 Mbps", "8bits"]),
            ("write 1500k or 1.5k", &["1.500k", "1,500k"]),
            ("write 1125G or 1.1250G", &["1.125G"]),
            ("write 1000 or 1", &["1,000"]),
            ("several separators", &["1,000,000", "1.000,5M"]),
            ("fraction of a byte", &["1.5", "0,5B", "0.0001K"]),
            ("too large", &["18446744073709551616", "99999999999G"]),
        ] {
            for text in texts {
                let error = parse(text).expect_err(text).to_string();
                assert!(error.contains(cause), "{text}: {error}");
            }
        }
        let comma = SizeError::CommaInRate("1.5MiB".to_owned());
        assert_eq!(parse_rate("1,5MiB"), Err(comma));
        assert_eq!(parse_rate("9mb/s"), Err(SizeError::Bits("mb/s".to_owned())));
    }
}

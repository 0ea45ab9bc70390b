//! Record of how a CSV file was read.

use serde::{Deserialize, Serialize};

/// Dialect of a CSV file, and the parts of the file that are not in its table. The default is a file that needed no detection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Dialect {
    pub separator: char,
    /// Name of the encoding in lower case, such as `windows-1252`.
    pub encoding: String,
    /// False if the first line is a row, and the program has named the columns.
    pub header: bool,
    /// True if a CR without LF ends a line.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub cr: bool,
    /// True if spaces around values were removed.
    #[serde(skip_serializing_if = "std::ops::Not::not", default)]
    pub trimmed: bool,
    /// Text of the lines above the table, without line ends.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub skipped: Vec<String>,
    /// Number of empty lines that were left out below the header.
    #[serde(skip_serializing_if = "is_zero", default)]
    pub empty_lines: u64,
    /// Number of rows without values that the user chose to leave out.
    #[serde(skip_serializing_if = "is_zero", default)]
    pub empty_rows: u64,
    /// Number of columns without name and values that were left out.
    #[serde(skip_serializing_if = "is_zero", default)]
    pub empty_columns: u64,
    /// Number of rows with too few values that the user chose to fill with NULL.
    #[serde(skip_serializing_if = "is_zero", default)]
    pub short_rows: u64,
}

impl Default for Dialect {
    fn default() -> Self {
        Self {
            separator: ',',
            encoding: "utf-8".to_owned(),
            header: true,
            cr: false,
            trimmed: false,
            skipped: Vec::new(),
            empty_lines: 0,
            empty_rows: 0,
            empty_columns: 0,
            short_rows: 0,
        }
    }
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_the_text_that_manifests_contain() {
        for json in [
            r#"{"separator":";","encoding":"utf-8","header":true}"#,
            r#"{"separator":"\t","encoding":"windows-1252","header":false,"cr":true,"trimmed":true,"skipped":["a;"],"empty_lines":1,"empty_rows":2,"empty_columns":3,"short_rows":4}"#,
        ] {
            let dialect: Dialect = serde_json::from_str(json).expect("parses");
            assert_eq!(serde_json::to_string(&dialect).expect("encodes"), json);
        }
    }
}

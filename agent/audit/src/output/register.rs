//! The register as Markdown and as HTML. Names come from a database, so both forms escape every text.

use std::fmt::Write;

use super::html::{POLICY, escape};
use crate::register::{Offer, Register, Table};

/// First bytes of a register in each form.
pub const HTML_START: &str = "<!doctype html>\n<!-- souverain register -->\n";
pub const MARKDOWN_START: &str = "<!-- souverain register -->\n";

const TITLE: &str = "Register of exportable data";
const STYLE: &str = "body{font-family:system-ui,sans-serif;line-height:1.5;max-width:50rem;margin:2rem auto;padding:0 1rem}\
                     table{border-collapse:collapse}th,td{border:1px solid #999;padding:.2rem .6rem;text-align:left}";

enum Block {
    /// Level, from 1, and text.
    Heading(usize, String),
    Text(String),
    /// Titles of the columns, and rows.
    Table([&'static str; 2], Vec<(String, String)>),
    List(Vec<String>),
}

impl Register {
    #[must_use]
    pub fn to_markdown(&self) -> String {
        let block = |block: Block| match block {
            Block::Heading(level, text) => format!("{} {}\n", "#".repeat(level), literal(&text)),
            Block::Text(text) => literal(&text) + "\n",
            Block::Table([left, right], rows) => {
                let mut text = format!("| {left} | {right} |\n|---|---|\n");
                for (left, right) in rows {
                    let _ = writeln!(text, "| {} | {} |", literal(&left), literal(&right));
                }
                text
            }
            Block::List(items) => {
                let item = |item: &String| format!("- {}\n", literal(item));
                items.iter().map(item).collect()
            }
        };
        let blocks: Vec<String> = self.blocks().into_iter().map(block).collect();
        format!("{MARKDOWN_START}\n{}", blocks.join("\n"))
    }

    /// Returns one page that loads nothing and runs nothing.
    #[must_use]
    pub fn to_html(&self) -> String {
        let block = |block: Block| match block {
            Block::Heading(level, text) => format!("<h{level}>{}</h{level}>\n", escape(&text)),
            Block::Text(text) => format!("<p>{}</p>\n", escape(&text)),
            Block::Table([left, right], rows) => {
                let mut text = format!("<table>\n<tr><th>{left}</th><th>{right}</th></tr>\n");
                for (left, right) in rows {
                    let (left, right) = (escape(&left), escape(&right));
                    let _ = writeln!(text, "<tr><td>{left}</td><td>{right}</td></tr>");
                }
                text + "</table>\n"
            }
            Block::List(items) => {
                let item = |item: &String| format!("<li>{}</li>\n", escape(item));
                let items: String = items.iter().map(item).collect();
                format!("<ul>\n{items}</ul>\n")
            }
        };
        let body: String = self.blocks().into_iter().map(block).collect();
        format!(
            "{HTML_START}<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <meta http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n\
             <title>{TITLE}</title>\n<style>{STYLE}</style>\n</head>\n<body>\n<main>\n{body}</main>\n</body>\n</html>\n"
        )
    }

    fn blocks(&self) -> Vec<Block> {
        let mut blocks = vec![
            Block::Heading(1, TITLE.to_owned()),
            Block::Text(format!(
                "This register describes the data that each tenant gets, the data that is withheld, and the formats, for \
                 articles 25(2)(e) and (f), 26 and 30 of the Data Act, Regulation (EU) 2023/2854. Date: {}.",
                self.date
            )),
        ];
        blocks.extend(self.plans.iter().flat_map(offer));
        blocks.push(Block::Heading(2, "Formats".to_owned()));
        let formats = self.formats.iter();
        let formats = formats.map(|format| (format.name.clone(), format.description.clone()));
        blocks.push(Block::Table(["topic", "description"], formats.collect()));
        blocks
    }
}

fn offer(offer: &Offer) -> Vec<Block> {
    let (withheld, exportable): (Vec<&Table>, Vec<&Table>) =
        (offer.tables.iter()).partition(|table| table.rows == "withheld");
    let mut blocks = vec![Block::Heading(2, format!("Deliveries of {}", offer.name))];
    let mut columns = Vec::new();
    for table in exportable {
        columns.extend(
            table
                .withheld_columns
                .iter()
                .map(|column| format!("{}.{column}", table.name)),
        );
        let rows = match table.rows.as_str() {
            "shared" => "Each tenant gets all rows.",
            "needed" => "Each tenant gets the rows that its own rows refer to.",
            _ => "Each tenant gets its own rows.",
        };
        blocks.extend([
            Block::Heading(3, format!("Table {}", table.name)),
            Block::Text(rows.to_owned()),
            Block::Table(["column", "type"], table.columns.clone()),
        ]);
    }
    let withheld = withheld.iter().map(|table| table.name.clone()).collect();
    let mut lists = vec![
        ("Files", offer.files.clone()),
        ("Withheld tables", withheld),
    ];
    // A register that an earlier release has published keeps its text.
    lists.extend((!columns.is_empty()).then_some(("Withheld columns", columns)));
    for (title, items) in lists {
        blocks.push(Block::Heading(3, title.to_owned()));
        blocks.push(match items.is_empty() {
            true => Block::Text("None.".to_owned()),
            false => Block::List(items),
        });
    }
    blocks
}

/// Escapes a text, so that Markdown shows it as it is, on one line.
fn literal(text: &str) -> String {
    let characters: Vec<char> = text.chars().collect();
    let is_in_word = |at: usize| {
        let neighbours = [at.wrapping_sub(1), at + 1].map(|at| characters.get(at));
        (neighbours.iter()).all(|next| next.is_some_and(|next| next.is_alphanumeric()))
    };
    let escaped = |(at, &character): (usize, &char)| match character {
        '_' if is_in_word(at) => character.to_string(),
        '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '#' | '~' => format!("\\{character}"),
        // Not all dialects take a backslash before these.
        '<' | '>' | '&' => escape(&character.to_string()),
        _ if character.is_control() => " ".to_owned(),
        _ => character.to_string(),
    };
    characters.iter().enumerate().map(escaped).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::register::JSON_START;

    #[test]
    fn names_cannot_add_markup() {
        let name = "<b>[x](y)|\n# *a_b*".to_owned();
        let table = |rows: &str| Table {
            name: name.clone(),
            columns: vec![(name.clone(), name.clone())],
            rows: rows.to_owned(),
            withheld_columns: vec![name.clone()],
        };
        let offer = Offer {
            name: name.clone(),
            tables: vec![table("own"), table("withheld")],
            files: vec![name.clone()],
        };
        let register = Register::new("2026-01-01T00:00:00Z".to_owned(), vec![offer]);
        let (html, markdown) = (register.to_html(), register.to_markdown());
        assert!(!html.contains("<b>"));
        assert_eq!(html.matches("&lt;b&gt;").count(), 8);
        let escaped = r"&lt;b&gt;\[x\](y)\| \# \*a_b\*";
        assert_eq!(markdown.matches(escaped).count(), 8);
        assert!(register.to_json().starts_with(JSON_START));
    }
}

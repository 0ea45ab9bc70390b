//! Lays out the sections of a report as text or as HTML.

use owners::error::printable;

const STYLE: &str = include_str!("style.css");

pub(super) struct Section {
    title: String,
    notes: Vec<String>,
    /// Headings and rows. Each has two numbers, and then two texts.
    table: Vec<[String; 4]>,
}

impl Section {
    pub(super) fn new(title: &str, notes: Vec<String>) -> Self {
        Self {
            title: title.to_owned(),
            notes,
            table: Vec::new(),
        }
    }

    pub(super) fn with_table(self, headings: [&str; 4], rows: Vec<[String; 4]>) -> Self {
        Self {
            table: [vec![headings.map(str::to_owned)], rows].concat(),
            ..self
        }
    }

    pub(super) fn table_text(&self, indent: &str) -> String {
        let [a, b, c] = [0, 1, 2].map(|column| {
            self.table
                .iter()
                .map(|row| row[column].chars().count())
                .max()
                .unwrap_or(0)
                .min(100)
        });
        let line = |row: &[String; 4]| {
            printable(
                format!(
                    "{indent}{:>a$}  {:>b$}  {:c$}  {}",
                    row[0], row[1], row[2], row[3]
                )
                .trim_end(),
            ) + "\n"
        };
        self.table.iter().map(line).collect()
    }

    fn table_html(&self) -> String {
        let row = |tag: &str, cells: &[String; 4]| {
            let cell = |text: &String| {
                if text.is_empty() {
                    "<td></td>".to_owned()
                } else {
                    format!("<{tag}>{}</{tag}>", escape(text))
                }
            };
            format!("<tr>{}</tr>\n", cells.iter().map(cell).collect::<String>())
        };
        let Some((headings, rows)) = self.table.split_first() else {
            return String::new();
        };
        format!(
            "<table>\n<thead>{}</thead>\n<tbody>\n{}</tbody>\n</table>\n",
            row("th", headings),
            rows.iter()
                .map(|cells| row("td", cells))
                .collect::<String>()
        )
    }
}

pub(super) fn text(verdict: &str, sections: &[Section]) -> String {
    let mut out = format!("{verdict}\n");
    for section in sections {
        out += &format!("\n{}\n", printable(&section.title));
        out.extend(
            section
                .notes
                .iter()
                .map(|note| format!("  {}\n", printable(note))),
        );
        out += &section.table_text("  ");
    }
    out
}

pub(super) fn html(verdict: &str, sections: &[Section]) -> String {
    let mut out = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
         <title>Risk report</title>\n<style>\n{STYLE}</style>\n<main>\n<header><p>Souverain risk report</p><h1>{}</h1></header>\n",
        escape(verdict)
    );
    for section in sections {
        out += &format!("<section>\n<h2>{}</h2>\n<div>\n", escape(&section.title));
        out.extend(
            section
                .notes
                .iter()
                .map(|note| format!("<p>{}</p>\n", escape(note))),
        );
        out += &section.table_html();
        out += "</div>\n</section>\n";
    }
    out + "</main>\n</html>\n"
}

fn escape(text: &str) -> String {
    printable(text).replace('&', "&amp;").replace('<', "&lt;")
}

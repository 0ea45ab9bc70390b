//! The page that shows a person their data. It loads nothing, and runs no script.

use std::fmt::{self, Write};

use snapshot::clock;
use tables::schema::GeneratedColumn;

use super::{PersonalData, Scope, TableData};

const STYLE: &str = "body{font:1rem/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 1rem;color:#1a1a1a;background:#fff}\
table{border-collapse:collapse;margin:1rem 0}caption{text-align:left;font-weight:600}\
th,td{border:1px solid #bbb;padding:.3rem .6rem;text-align:left;vertical-align:top;white-space:pre-wrap;overflow-wrap:anywhere}\
th{background:#f2f2f2;overflow-wrap:normal}td{min-width:4rem}.rows{overflow-x:auto}@media print{.rows{overflow:visible}}";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Language {
    #[default]
    English,
    French,
}

impl Language {
    /// Recognises a code such as `fr`, `fr-CA` or `fr_FR`, or the name of a language.
    #[must_use]
    pub fn of(text: &str) -> Option<Self> {
        match text.to_lowercase().split(['-', '_']).next()? {
            "en" | "eng" | "english" => Some(Self::English),
            "fr" | "fra" | "french" | "français" => Some(Self::French),
            _ => None,
        }
    }
}

struct Texts {
    code: &'static str,
    title: &'static str,
    all: &'static str,
    provided: &'static str,
    date: &'static str,
    /// Sentence about the other files: with CSV files, and with workbooks.
    files: [&'static str; 2],
    empty: &'static str,
    incomplete: &'static str,
    purpose: &'static str,
    retention: &'static str,
    withheld: &'static str,
    redacted: &'static str,
    generated: &'static str,
    attachments: &'static str,
    rows: &'static str,
    fields: &'static str,
    headings: [&'static str; 4],
    /// No and yes.
    answers: [&'static str; 2],
    rights_title: &'static str,
    rights: &'static str,
}

const ENGLISH: Texts = Texts {
    code: "en",
    title: "Your personal data",
    all: "This page shows the data about you in our databases (GDPR, article 15).",
    provided: "This page shows the data that you gave us, so that you can take it elsewhere (GDPR, article 20).",
    date: "Date of this copy:",
    files: [
        "Programs can read the same data in data.json and in the CSV files. The file fields.json describes the fields.",
        "Programs can read the same data in data.json, and spreadsheets in the xlsx files. The file fields.json describes the fields.",
    ],
    empty: "There is no such data.",
    incomplete: "This copy may be incomplete: some of your data could not be collected automatically. Your request stays open. Contact us for the rest.",
    purpose: "Purpose:",
    retention: "Kept even after an erasure, on this ground:",
    withheld: "Secrets that are left out for your security:",
    redacted: "Fields from which secrets were removed for your security:",
    generated: "Calculated fields that are left out, with their formulas:",
    attachments: "Your files",
    rows: "Records",
    fields: "Fields",
    headings: ["Field", "Type", "Description", "Provided by you"],
    answers: ["no", "yes"],
    rights_title: "Your rights",
    rights: "You can ask us to correct or erase your data, or to restrict its use, and you can object to its use. You can also \
             complain to a data protection authority.",
};

const FRENCH: Texts = Texts {
    code: "fr",
    title: "Vos données personnelles",
    all: "Cette page présente les données qui vous concernent dans nos bases de données (RGPD, article 15).",
    provided: "Cette page présente les données que vous nous avez fournies, pour que vous puissiez les réutiliser (RGPD, article 20).",
    date: "Date de cette copie\u{a0}:",
    files: [
        "Un logiciel peut lire les mêmes données dans data.json et dans les fichiers CSV. Le fichier fields.json décrit les champs.",
        "Un logiciel peut lire les mêmes données dans data.json, et un tableur dans les fichiers xlsx. Le fichier fields.json décrit les champs.",
    ],
    empty: "Il n’existe aucune donnée de ce type.",
    incomplete: "Cette copie est peut-être incomplète\u{a0}: certaines données n’ont pas pu être collectées automatiquement. Votre demande reste ouverte. Contactez-nous pour obtenir le reste.",
    purpose: "Finalité\u{a0}:",
    retention: "Données conservées même après un effacement, pour ce motif\u{a0}:",
    withheld: "Secrets omis pour votre sécurité\u{a0}:",
    redacted: "Champs dont les secrets ont été retirés pour votre sécurité\u{a0}:",
    generated: "Champs calculés omis, avec leur formule\u{a0}:",
    attachments: "Vos fichiers",
    rows: "Enregistrements",
    fields: "Champs",
    headings: ["Champ", "Type", "Description", "Fourni par vous"],
    answers: ["non", "oui"],
    rights_title: "Vos droits",
    rights: "Vous pouvez nous demander de rectifier ou d’effacer vos données, ou d’en limiter le traitement, et vous opposer à ce \
             traitement. Vous pouvez aussi adresser une réclamation à une autorité de contrôle, en France la CNIL.",
};

fn texts_in(language: Language) -> &'static Texts {
    match language {
        Language::English => &ENGLISH,
        Language::French => &FRENCH,
    }
}

/// Returns a sentence if the export may lack data. The causes are for the operator only.
pub(super) fn incompleteness(data: &PersonalData, language: Language) -> Option<&'static str> {
    (!data.gaps.is_empty()).then_some(texts_in(language).incomplete)
}

pub(super) fn render(data: &PersonalData, language: Language) -> String {
    let texts = texts_in(language);
    let warning = incompleteness(data, language)
        .map(|text| format!("<p><strong>{text}</strong></p>\n"))
        .unwrap_or_default();
    let Texts {
        code,
        title,
        date,
        files,
        rights_title,
        rights,
        ..
    } = texts;
    let scope = match data.scope {
        Scope::All => texts.all,
        Scope::Provided => texts.provided,
    };
    let today = clock::now().strftime("%Y-%m-%d");
    let mut page = format!(
        "<!doctype html>\n<html lang=\"{code}\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
         <title>{title}</title>\n<style>{STYLE}</style>\n</head>\n<body>\n<main>\n<h1>{title}</h1>\n\
         {warning}<p>{scope} {date} {today}.</p>\n<p>{}</p>\n",
        if data.tables.is_empty() {
            texts.empty
        } else {
            files[usize::from(!data.workbooks.is_empty())]
        }
    );
    for table in &data.tables {
        section(&mut page, table, texts).expect("a string accepts all writes");
    }
    if !data.attachments.is_empty() {
        // No links: a browser would run the scripts in such a file.
        let names = data
            .attachments
            .iter()
            .map(|file| file.name.to_string_lossy());
        let items: Vec<String> = names
            .map(|name| format!("<li>{}</li>\n", Escaped(&name)))
            .collect();
        page += &format!(
            "<h2>{}</h2>\n<ul>\n{}</ul>\n",
            texts.attachments,
            items.concat()
        );
    }
    page + &format!("<h2>{rights_title}</h2>\n<p>{rights}</p>\n</main>\n</body>\n</html>\n")
}

fn section(out: &mut String, table: &TableData, texts: &Texts) -> fmt::Result {
    let title = format!("{} ({})", table.table, table.database);
    writeln!(out, "<h2>{}</h2>", Escaped(&title))?;
    let withheld = Some(table.withheld.join(", ")).filter(|names| !names.is_empty());
    let redacted = table
        .redacted
        .iter()
        .cloned()
        .reduce(|all, name| format!("{all}, {name}"));
    let generated = table
        .generated
        .iter()
        .map(GeneratedColumn::equation)
        .reduce(|all, one| format!("{all}; {one}"));
    for (label, text) in [
        (texts.purpose, &table.purpose),
        (texts.retention, &table.retention),
        (texts.withheld, &withheld),
        (texts.redacted, &redacted),
        (texts.generated, &generated),
    ] {
        if let Some(text) = text {
            writeln!(out, "<p>{label} {}</p>", Escaped(text))?;
        }
    }
    writeln!(
        out,
        "<div class=\"rows\" tabindex=\"0\" role=\"region\" aria-label=\"{}\">",
        Escaped(&title)
    )?;
    let rows = table.rows.iter().map(|row| {
        row.iter()
            .map(|value| value.as_ref().map_or("", |value| &*value.text))
            .collect()
    });
    let names: Vec<&str> = table.fields.iter().map(|field| &*field.name).collect();
    grid(
        out,
        &format!("{} ({})", texts.rows, table.rows.len()),
        &names,
        rows,
    )?;
    writeln!(out, "</div>")?;
    let has_descriptions = table.fields.iter().any(|field| field.description.is_some());
    let fields = table.fields.iter().map(|field| {
        let description = field.description.as_deref().unwrap_or_default();
        let provided = texts.answers[usize::from(field.provided)];
        field_cells(
            [&field.name, &field.sql_type, description, provided],
            has_descriptions,
        )
    });
    grid(
        out,
        texts.fields,
        &field_cells(texts.headings, has_descriptions),
        fields,
    )
}

fn field_cells(
    [name, sql_type, description, provided]: [&str; 4],
    has_descriptions: bool,
) -> Vec<&str> {
    match has_descriptions {
        true => vec![name, sql_type, description, provided],
        false => vec![name, sql_type, provided],
    }
}

fn grid<'a>(
    out: &mut String,
    caption: &str,
    headings: &[&str],
    rows: impl Iterator<Item = Vec<&'a str>>,
) -> fmt::Result {
    write!(out, "<table>\n<caption>{caption}</caption>\n<tr>")?;
    for heading in headings {
        write!(out, "<th scope=\"col\">{}</th>", Escaped(heading))?;
    }
    for row in rows {
        write!(out, "</tr>\n<tr>")?;
        for cell in row {
            write!(out, "<td>{}</td>", Escaped(cell))?;
        }
    }
    writeln!(out, "</tr>\n</table>")
}

struct Escaped<'a>(&'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|c| match c {
            '<' | '>' | '&' | '"' => write!(f, "&#{};", u32::from(c)),
            _ => f.write_char(c),
        })
    }
}

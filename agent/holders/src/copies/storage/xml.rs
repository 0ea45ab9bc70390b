//! Looks at the XML of an answer before it is parsed.

use quick_xml::{Reader, events::Event};

/// Outermost element of a document.
pub(super) struct Root {
    pub(super) name: String,
    pub(super) is_closed: bool,
}

impl Root {
    /// Returns `None` if no element begins the text.
    pub(super) fn of(xml: &[u8]) -> Option<Self> {
        let mut reader = Reader::from_reader(xml);
        reader.config_mut().expand_empty_elements = true;
        loop {
            match reader.read_event().ok()? {
                Event::Start(start) => {
                    return Some(Self {
                        name: String::from_utf8_lossy(start.local_name().as_ref()).into(),
                        is_closed: reader.read_to_end(start.name()).is_ok(),
                    });
                }
                Event::Text(text) if !text.trim_ascii().is_empty() => return None,
                Event::Eof => return None,
                _ => {}
            }
        }
    }
}

/// Returns true if a body begins as a document does. S3 sends the declaration and spaces while it works.
pub(super) fn is_begun(body: &[u8]) -> bool {
    !body.is_empty() && matches!(body.trim_ascii(), [] | [b'<', ..])
}

//! Forms of a report: OSCAL for machines, and a page for people, which becomes HTML or a screen of the console.

pub mod html;
pub mod oscal;
pub mod page;

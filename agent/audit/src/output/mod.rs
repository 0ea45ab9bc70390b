//! Forms of a report: OSCAL for machines, and a page for people, which becomes HTML or a screen of the console.
//! Also the forms of the register.

pub mod html;
pub mod oscal;
pub mod page;
pub mod register;

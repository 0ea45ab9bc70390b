//! Finds the rows and files of a person, by the map and within the allowed tenants.

pub(crate) mod addresses;
pub(crate) mod files;
pub(crate) mod found;
pub(crate) mod identify;
pub(crate) mod limit;
pub(crate) mod map;
pub(crate) mod members;
pub(crate) mod namesakes;
pub(crate) mod ownership;
pub(crate) mod person;
pub(crate) mod private_rows;
pub(crate) mod search;
pub(crate) mod tenants;
pub(crate) mod traces;

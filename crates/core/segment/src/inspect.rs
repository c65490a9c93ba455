//! Verifies a whole object, reads what is left of a damaged one, and describes it for people.

pub(crate) mod describe;
mod paths;
pub(crate) mod verify;
pub(crate) mod walk;

//! Verifies a whole object, and describes it for people.

pub(crate) mod describe;
mod paths;
pub(crate) mod verify;

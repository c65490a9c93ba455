//! The jobs of a compactor.

pub(crate) mod context;
pub(crate) mod delete;
pub(crate) mod expire;
pub(crate) mod fold;
pub(crate) mod gc;
pub(crate) mod merge;

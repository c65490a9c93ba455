//! An empty crate that gives the tests of every crate the same features of all dependencies.
//!
//! Cargo enables only the features that the selected packages ask for. `cargo test -p a` and `cargo test -p b` would
//! therefore each compile their own tokio, and everything above it. This crate asks for all features that the workspace
//! uses, and is a dev-dependency of every member. Release builds do not contain it.

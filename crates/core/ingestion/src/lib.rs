//! Ingestion rules and label demotion, as pure functions.

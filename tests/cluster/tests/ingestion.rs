//! Ingestion rules and catch-up.

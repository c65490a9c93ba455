//! Labels stored as structured metadata.

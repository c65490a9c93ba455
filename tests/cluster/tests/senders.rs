//! Real senders.

//! Syslog messages (RFC 3164 and RFC 5424) and their framing (RFC 6587).
//!
//! - [`Decoder`] and [`datagram_messages`] split received bytes into messages.
//! - [`parse()`] reads the header of a [`Message`]. It never fails, because few devices follow either RFC: bytes that
//!   are not a known header remain part of the text.
//! - [`skald_timestamps::Time::resolve`] supplies the year and the time zone that most timestamps lack.
//! - [`Sequencer`] gives equal messages distinct timestamps, so that they are not stored as duplicates.
//!
//! This crate knows nothing of sockets, clocks, labels or limits.

mod framing;
mod message;
mod parse;
mod priority;
mod sequencer;
mod structured_data;

pub use framing::{Decoder, RawMessage, datagram_messages};
pub use message::Message;
pub use parse::parse;
pub use priority::{Facility, Severity};
pub use sequencer::Sequencer;
pub use structured_data::{Parameter, StructuredData};

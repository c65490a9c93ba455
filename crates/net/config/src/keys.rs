//! Which keys a file may hold. Four classes:
//!
//! - ours: whatever the serialised default configuration holds ([`schema`]);
//! - Loki's under another path ([`aliases`], [`client_tls`]) or within a URL ([`s3_url`]), taken over as ours;
//! - Loki's that mean nothing here ([`foreign`]): counted, warned of or refused, as much as that matters ([`ineffective`]);
//! - the rest, refused with its line ([`locate`]) and the nearest known name ([`nearest`]).
//!
//! [`walk`] goes through a parsed file and sorts every key into its class.

pub(crate) mod aliases;
pub(crate) mod client_tls;
pub(crate) mod foreign;
pub(crate) mod ineffective;
pub(crate) mod locate;
pub(crate) mod nearest;
pub(crate) mod s3_url;
pub(crate) mod schema;
pub(crate) mod walk;

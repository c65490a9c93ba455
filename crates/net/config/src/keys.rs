//! Classification of the keys in a configuration file. There are four classes:
//!
//! - Skald's settings: the keys of the serialized default configuration ([`schema`]).
//! - Loki's keys that map to those, from another path ([`aliases`], [`client_tls`]) or from a URL ([`s3_url`]).
//!   [`backends`] decides between those that name ring stores and Memcached servers.
//! - Loki's keys that have no effect here ([`foreign`]). Depending on their severity, they are counted, cause a warning
//!   or are rejected ([`ineffective`]).
//! - Unknown keys, which are rejected with their line ([`locate`]) and the nearest known name ([`nearest`]).
//!
//! [`walk`] traverses a parsed file and classifies every key. Each setting that it finds becomes a [`leaf::Leaf`].

pub(crate) mod aliases;
pub(crate) mod backends;
pub(crate) mod client_tls;
pub(crate) mod foreign;
pub(crate) mod ineffective;
pub(crate) mod leaf;
pub(crate) mod locate;
pub(crate) mod nearest;
pub(crate) mod s3_url;
pub(crate) mod schema;
pub(crate) mod walk;

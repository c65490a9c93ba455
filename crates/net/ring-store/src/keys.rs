//! The layout of the keys and their values.
//!
//! ```text
//! <prefix>skald/members/<ring>/<id>    a gossip message with one record
//! <prefix>skald/heads/<writer>         a gossip message with one log watermark
//! <prefix>skald/generations/<shard>    a gossip message with one generation
//! <prefix>skald/bridges/<other side>   the lease of the bridge: "<time in ms> <instance>"
//! ```
//! Loki keeps each ring in one key directly below the prefix, such as `ring`, and watches only those keys.

use std::fmt::Write;

use skald_ring::{Item, Rings};

/// Prefix of the leases.
const BRIDGES: &str = "bridges/";

/// The full prefix of Skald's keys, for the configured `prefix`.
pub(crate) fn namespace(prefix: &str) -> String {
    format!("{prefix}skald/")
}

/// The key of `item`.
pub(crate) fn of_item(item: &Item) -> String {
    match item {
        Item::Instance { ring, id } => format!("members/{}/{}", escape(ring), escape(id)),
        Item::Watermark(writer) => format!("heads/{}", escape(writer.as_str())),
        Item::Generation(shard) => format!("generations/{}", escape(shard)),
    }
}

/// The key of the lease of the bridge to `other_side`.
pub(crate) fn of_bridge(other_side: &str) -> String {
    format!("{BRIDGES}{other_side}")
}

/// The value of a lease. It contains the time, because Consul ignores a write that changes nothing.
pub(crate) fn lease(instance: &str, now_ms: u64) -> Vec<u8> {
    format!("{now_ms} {instance}").into_bytes()
}

/// The decoded value of a key.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Content {
    /// One item, and a state that contains only that item.
    Item(Item, Rings),
    /// A lease and its holder.
    Lease(String),
    /// A value that is damaged, or written by another program or a newer version.
    Unknown,
}

impl Content {
    pub(crate) fn decode(key: &str, value: &[u8]) -> Self {
        if key.starts_with(BRIDGES) {
            let holder = str::from_utf8(value).ok().and_then(|text| text.split_once(' '));
            return holder.map_or(Self::Unknown, |(_, holder)| Self::Lease(holder.to_owned()));
        }
        let Ok(state) = skald_ring::decode(value) else { return Self::Unknown };
        match <[Item; 1]>::try_from(state.items()) {
            Ok([item]) if of_item(&item) == key => Self::Item(item, state),
            _ => Self::Unknown,
        }
    }
}

/// Makes `name` one segment of a URL's path. The escape character is `~`, which no server or proxy decodes.
fn escape(name: &str) -> String {
    let mut escaped = String::with_capacity(name.len());
    for (position, byte) in name.bytes().enumerate() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_') || (byte == b'.' && position > 0) {
            escaped.push(char::from(byte));
        } else {
            write!(escaped, "~{byte:02X}").expect("writing to a string does not fail");
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use skald_ring::Instance;

    use super::*;

    #[test]
    fn a_value_is_read_only_at_its_own_key() {
        for (id, key) in [
            ("ingester-0.logs", "members/r/ingester-0.logs"),
            ("..", "members/r/~2E."),
            ("a/b?c%~ä", "members/r/a~2Fb~3Fc~25~7E~C3~A4"),
        ] {
            let state = Rings::new().update("r", Instance::new("r", id, "x:1"), 1).unwrap();
            let item = state.items().remove(0);
            assert_eq!(of_item(&item), key);
            assert_eq!(Content::decode(key, &state.encode()), Content::Item(item, state.clone()));
            assert_eq!(Content::decode("members/r/other", &state.encode()), Content::Unknown);
            assert_eq!(Content::decode(key, b"text"), Content::Unknown);
        }
        assert_eq!(Content::decode(&of_bridge("etcd"), &lease("a b", 7)), Content::Lease("a b".to_owned()));
    }
}

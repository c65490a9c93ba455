//! Content of the `/ring` and `/memberlist` pages.
//!
//! The ring's JSON has the fields of Loki's page (`shards`, `now`), so that existing scripts keep working. The forget
//! button posts `forget=<id>` to the page's own address. Routes and HTML are in `skald`.

use crate::Gossip;
use jiff::Timestamp;
use serde::Serialize;
use skald_model::percent::decode_form_value;
use skald_ring::{Member, RingConfig, RingView};

/// Sample keys per member for estimating ownership. The relative error is then 1 %.
const OWNERSHIP_SAMPLES_PER_MEMBER: u32 = 10_000;
/// Maximum number of samples, so that a page takes milliseconds.
const OWNERSHIP_SAMPLES_MAX: u32 = 200_000;

/// Status of one ring.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RingStatus {
    /// The ring's name.
    pub ring: String,
    /// Its members in the order of their ids.
    pub shards: Vec<RingMemberStatus>,
    /// Time of this status, RFC 3339.
    pub now: String,
}

/// Status of one member.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RingMemberStatus {
    /// Its id.
    pub id: String,
    /// Its state, or `UNHEALTHY` if its heartbeat has timed out.
    pub state: String,
    /// `well` or `sick`, if it reports whether it can do its work; otherwise empty.
    pub health: String,
    /// Its gRPC address.
    pub address: String,
    /// Its HTTP address.
    pub http_address: String,
    /// Its zone.
    pub zone: String,
    /// Its last heartbeat by its own clock, RFC 3339.
    pub timestamp: String,
    /// The same by the clock of [`RingStatus::now`], so that the difference is its age, RFC 3339.
    pub seen_timestamp: String,
    /// Time of its registration, RFC 3339; empty if it has never been active.
    pub registered_timestamp: String,
    /// Whether it accepts no new writes.
    pub read_only: bool,
    /// Time at which it became read-only, RFC 3339; empty if it is writable.
    pub read_only_updated_timestamp: String,
    /// Whether it has lost a disk, and other members may hold the only replicas of those rows.
    pub lost_rows: bool,
    /// Its tokens. Placement needs only one.
    pub tokens: Vec<u32>,
    /// Percentage of keys for which it is the first replica.
    pub ownership: f64,
    /// The log it writes, empty for none.
    pub writer: String,
    /// The newest object of that log it reported.
    pub last_seq: u64,
    /// Time before which all rows that it accepted are in the bucket, RFC 3339; empty if it is unknown.
    pub flushed_timestamp: String,
    /// The software version.
    pub version: String,
}

impl RingStatus {
    /// The current status of a ring.
    pub fn new(gossip: &Gossip, ring: &str, config: &RingConfig) -> Self {
        let (rings, now_ms) = (gossip.snapshot(), gossip.now_ms());
        let view = RingView::new(&rings, ring, now_ms, config);
        let seen_ms = |member: &Member| rings.get(ring, &member.instance.id).map_or(0, |record| record.seen_ms);
        Self { ring: ring.to_owned(), shards: shards(&view, seen_ms), now: rfc3339(now_ms) }
    }
}

fn shards(view: &RingView, seen_ms: impl Fn(&Member) -> u64) -> Vec<RingMemberStatus> {
    let samples = OWNERSHIP_SAMPLES_PER_MEMBER.saturating_mul(view.members().len() as u32);
    let shares = view.ownership(samples.min(OWNERSHIP_SAMPLES_MAX));
    view.members().iter().zip(shares).map(|(member, share)| shard(member, share, seen_ms(member))).collect()
}

fn shard(member: &Member, share: f64, seen_ms: u64) -> RingMemberStatus {
    let instance = &member.instance;
    RingMemberStatus {
        id: instance.id.clone(),
        state: if member.healthy { instance.state.name() } else { "UNHEALTHY" }.to_owned(),
        health: instance.health.name().to_owned(),
        address: instance.addr.clone(),
        http_address: instance.http_addr.clone(),
        zone: instance.zone.clone(),
        timestamp: rfc3339(instance.heartbeat_ms),
        seen_timestamp: rfc3339(seen_ms),
        registered_timestamp: if instance.registered_ms == 0 { String::new() } else { rfc3339(instance.registered_ms) },
        read_only: instance.read_only_since_ms.is_some(),
        read_only_updated_timestamp: instance.read_only_since_ms.map(rfc3339).unwrap_or_default(),
        lost_rows: member.lost_rows,
        tokens: vec![instance.token],
        ownership: (share * 10_000.0).round() / 100.0,
        writer: instance.writer.as_ref().map(ToString::to_string).unwrap_or_default(),
        last_seq: instance.last_seq,
        flushed_timestamp: if instance.flushed_ms == 0 { String::new() } else { rfc3339(instance.flushed_ms) },
        version: instance.version.clone(),
    }
}

/// Status of the gossip layer.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MemberlistStatus {
    /// This process's name; empty without a network.
    pub name: String,
    /// The nodes in gossip.
    pub members: Vec<crate::Node>,
    /// Names of the known rings.
    pub rings: Vec<String>,
    /// The newest reported object of every log.
    pub watermarks: Vec<(String, u64)>,
    /// The newest reported generation of every shard and floor.
    pub generations: Vec<(String, u64)>,
    /// Time of this status, RFC 3339.
    pub now: String,
}

impl MemberlistStatus {
    /// The current status.
    pub async fn new(gossip: &Gossip) -> Self {
        let state = gossip.snapshot();
        Self {
            name: gossip.name().unwrap_or_default().to_owned(),
            members: gossip.members().await,
            rings: state.names().map(str::to_owned).collect(),
            watermarks: state.watermarks().iter().map(|(writer, seq)| (writer.to_string(), seq)).collect(),
            generations: state.generations().map(|(shard, generation)| (shard.to_owned(), generation)).collect(),
            now: rfc3339(gossip.now_ms()),
        }
    }

    /// The page as JSON.
    pub fn json(&self) -> String {
        json(self)
    }
}

/// The ring's page as JSON.
pub fn status_json(status: &RingStatus) -> String {
    json(status)
}

/// The id in the ring page's form (`forget=<id>`, percent-encoded), or `None` if it is missing or malformed.
pub fn forget_request(form: &str) -> Option<String> {
    let value = form.split('&').find_map(|pair| pair.strip_prefix("forget="))?;
    let bytes = decode_form_value(value).ok()?;
    String::from_utf8(bytes).ok().filter(|id| !id.is_empty())
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("structs of strings and numbers always serialise")
}

/// Formats a time. A peer's clock may be out of range, in which case the plain number is shown.
fn rfc3339(ms: u64) -> String {
    let timestamp = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    timestamp.map_or_else(|| ms.to_string(), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use skald_ring::{Instance, State};

    fn status() -> RingStatus {
        let gossip = Gossip::in_process(skald_runtime::Clock::fixed(1_000_000_000_000));
        let mut instance = Instance::new("ingester", "a<b>\"", "127.0.0.1:9095");
        (instance.state, instance.registered_ms, instance.token) = (State::Active, 5000, 7);
        gossip.update("ingester", instance).unwrap();
        RingStatus::new(&gossip, "ingester", &RingConfig::default())
    }

    #[test]
    fn json_has_lokis_fields() {
        let value: serde_json::Value = serde_json::from_str(&status_json(&status())).unwrap();
        assert_eq!(value["now"], "1970-01-01T00:16:40Z");
        let shard = &value["shards"][0];
        for (field, expect) in [
            ("state", serde_json::json!("ACTIVE")),
            ("address", "127.0.0.1:9095".into()),
            ("timestamp", "1970-01-01T00:16:40Z".into()),
            ("registered_timestamp", "1970-01-01T00:00:05Z".into()),
            ("read_only", false.into()),
            ("tokens", serde_json::json!([7])),
            ("ownership", 100.0.into()),
        ] {
            assert_eq!(shard[field], expect, "{field}");
        }
    }

    #[test]
    fn forget_forms_are_decoded() {
        let cases = [
            ("forget=ingester-0", Some("ingester-0")),
            ("x=1&forget=a%3Cb%3e+c", Some("a<b> c")),
            ("forget=", None),
            ("forget=%4", None),
            ("forget=%zz", None),
            ("forget=%ff", None),
            ("", None),
        ];
        for (form, expect) in cases {
            assert_eq!(forget_request(form).as_deref(), expect, "{form}");
        }
    }

    #[test]
    fn any_clock_can_be_shown() {
        assert_eq!(rfc3339(u64::MAX), u64::MAX.to_string());
    }
}

//! The names by which processes recognise each other. Addresses get reused, and instance ids and cluster labels may be
//! equal in two clusters, so these names are random.

use std::fmt;

/// Header of a call that names the caller's cluster.
pub const CLUSTER_HEADER: &str = "x-skald-cluster";
/// Header that names the process for which a call is meant, and the author of an answer.
pub const INCARNATION_HEADER: &str = "x-skald-incarnation";
/// Replaces the first slash in the path of a gRPC call to an incarnation. Versions that would ignore the headers know
/// no such service, and so refuse the call.
pub const ADDRESSED_PREFIX: &str = "/addressed.";

/// The id of a cluster, as its bucket stores it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterTag(pub u128);

impl ClusterTag {
    /// Parses the output of `Display`.
    pub fn parse(text: &str) -> Option<Self> {
        u128::from_str_radix(text, 16).ok().map(Self)
    }
}

impl fmt::Display for ClusterTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// One run of one process. Earlier starts sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Incarnation {
    /// Time of the start, in ms since the epoch.
    pub started_ms: u64,
    /// Drawn at the start.
    pub random: u64,
}

impl Incarnation {
    /// Parses the output of `Display`.
    pub fn parse(text: &str) -> Option<Self> {
        let (started_ms, random) = text.split_once('.').filter(|(_, random)| random.len() == 16)?;
        Some(Self {
            started_ms: u64::from_str_radix(started_ms, 16).ok()?,
            random: u64::from_str_radix(random, 16).ok()?,
        })
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}.{:016x}", self.started_ms, self.random)
    }
}

/// The process for which a call is meant, or the one that receives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Callee {
    /// `None` while the cluster's id is unknown.
    pub cluster: Option<ClusterTag>,
    /// `None` for a process of a version without incarnations.
    pub incarnation: Option<Incarnation>,
}

impl Callee {
    /// True if `actual` may serve a call that is meant for this process.
    pub fn matches(&self, actual: &Self) -> bool {
        let is_foreign = self.cluster.zip(actual.cluster).is_some_and(|(meant, actual)| meant != actual);
        !is_foreign && self.incarnation == actual.incarnation
    }

    /// The headers of a call to this process.
    pub fn headers(&self) -> impl Iterator<Item = (&'static str, String)> + use<> {
        let incarnation = self.incarnation.map_or_else(|| "none".to_owned(), |incarnation| incarnation.to_string());
        let cluster = self.cluster.map(|cluster| (CLUSTER_HEADER, cluster.to_string()));
        cluster.into_iter().chain([(INCARNATION_HEADER, incarnation)])
    }

    /// True if this process may serve a call with these header values. Clients send neither, and
    /// calls through a load balancer name only the cluster.
    pub fn accepts(&self, cluster: Option<&str>, incarnation: Option<&str>) -> bool {
        let cluster = cluster.and_then(ClusterTag::parse);
        Self { cluster, incarnation: incarnation.map_or(self.incarnation, Incarnation::parse) }.matches(self)
    }

    /// True if an answer with this value of [`INCARNATION_HEADER`] comes from this process.
    pub fn is_author(&self, header: Option<&str>) -> bool {
        header.and_then(Incarnation::parse) == self.incarnation
    }
}

/// The sender of a gossip message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// Nobody: the message is a value in a ring's store.
    Unnamed,
    /// A process of this cluster. `None` if it has not learned the id yet.
    Of(Option<ClusterTag>),
}

impl Sender {
    /// True if a process of the cluster `own` merges this sender's messages.
    pub fn is_admitted_by(self, own: Option<ClusterTag>) -> bool {
        self == Self::Of(own)
    }
}

//! The used fields of etcd's v3 messages (`etcdserverpb` and `mvccpb`).
//!
//! Revisions are never negative, so `uint64` has the encoding of their `int64`. A member of a `oneof` is an optional
//! field, which has the same encoding.

use prost::Message;

use crate::store::Revision;

#[derive(Clone, Message)]
pub(super) struct Header {
    #[prost(uint64, tag = "3")]
    pub(super) revision: u64,
}

#[derive(Clone, Message)]
pub(super) struct KeyValue {
    #[prost(bytes, tag = "1")]
    pub(super) key: Vec<u8>,
    #[prost(uint64, tag = "3")]
    pub(super) mod_revision: u64,
    #[prost(bytes, tag = "5")]
    pub(super) value: Vec<u8>,
}

/// A `RangeRequest` or a `DeleteRangeRequest`. Without `range_end` it names one key.
#[derive(Clone, Message)]
pub(super) struct RangeRequest {
    #[prost(bytes, tag = "1")]
    pub(super) key: Vec<u8>,
    #[prost(bytes, tag = "2")]
    pub(super) range_end: Vec<u8>,
}

#[derive(Clone, Message)]
pub(super) struct RangeResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) header: Option<Header>,
    #[prost(message, repeated, tag = "2")]
    pub(super) kvs: Vec<KeyValue>,
}

#[derive(Clone, Message)]
pub(super) struct TxnRequest {
    #[prost(message, repeated, tag = "1")]
    compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    success: Vec<RequestOp>,
}

/// A condition. Its operator is the default, equality.
#[derive(Clone, Message)]
struct Compare {
    #[prost(int32, tag = "2")]
    target: i32,
    #[prost(bytes, tag = "3")]
    key: Vec<u8>,
    #[prost(uint64, optional, tag = "6")]
    mod_revision: Option<u64>,
}

/// The [`Compare::target`] that selects the revision of the last write.
const TARGET_MOD: i32 = 2;

#[derive(Clone, Message)]
struct RequestOp {
    #[prost(message, optional, tag = "2")]
    put: Option<PutRequest>,
    #[prost(message, optional, tag = "3")]
    delete_range: Option<RangeRequest>,
}

#[derive(Clone, Message)]
struct PutRequest {
    #[prost(bytes, tag = "1")]
    key: Vec<u8>,
    #[prost(bytes, tag = "2")]
    value: Vec<u8>,
}

impl TxnRequest {
    pub(super) fn put(key: Vec<u8>, value: Vec<u8>, expected: Revision) -> Self {
        Self::conditional(key.clone(), expected, RequestOp { put: Some(PutRequest { key, value }), delete_range: None })
    }

    pub(super) fn delete(key: Vec<u8>, expected: Revision) -> Self {
        let delete_range = Some(RangeRequest { key: key.clone(), range_end: Vec::new() });
        Self::conditional(key, expected, RequestOp { put: None, delete_range })
    }

    fn conditional(key: Vec<u8>, expected: Revision, operation: RequestOp) -> Self {
        let compare = Compare { target: TARGET_MOD, key, mod_revision: Some(expected.0) };
        Self { compare: vec![compare], success: vec![operation] }
    }
}

#[derive(Clone, Message)]
pub(super) struct TxnResponse {
    #[prost(message, optional, tag = "1")]
    pub(super) header: Option<Header>,
    #[prost(bool, tag = "2")]
    pub(super) succeeded: bool,
}

#[derive(Clone, Message)]
pub(super) struct WatchRequest {
    #[prost(message, optional, tag = "1")]
    create: Option<WatchCreateRequest>,
}

#[derive(Clone, Message)]
struct WatchCreateRequest {
    #[prost(bytes, tag = "1")]
    key: Vec<u8>,
    #[prost(bytes, tag = "2")]
    range_end: Vec<u8>,
    #[prost(uint64, tag = "3")]
    start_revision: u64,
}

impl WatchRequest {
    pub(super) fn create((key, range_end): (Vec<u8>, Vec<u8>), start_revision: u64) -> Self {
        Self { create: Some(WatchCreateRequest { key, range_end, start_revision }) }
    }
}

#[derive(Clone, Message)]
pub(super) struct WatchResponse {
    #[prost(bool, tag = "4")]
    pub(super) canceled: bool,
    /// Not zero if the history up to this revision has been compacted, which ends the watch.
    #[prost(uint64, tag = "5")]
    pub(super) compact_revision: u64,
    #[prost(string, tag = "6")]
    pub(super) cancel_reason: String,
    #[prost(message, repeated, tag = "11")]
    pub(super) events: Vec<Event>,
}

#[derive(Clone, Message)]
pub(super) struct Event {
    /// The enumeration `type`, in which `PUT` is 0 and `DELETE` is 1.
    #[prost(bool, tag = "1")]
    pub(super) is_delete: bool,
    #[prost(message, optional, tag = "2")]
    pub(super) kv: Option<KeyValue>,
}

#[derive(Clone, Message)]
pub(super) struct AuthenticateRequest {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) password: String,
}

#[derive(Clone, Message)]
pub(super) struct AuthenticateResponse {
    #[prost(string, tag = "2")]
    pub(super) token: String,
}

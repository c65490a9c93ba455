//! One request: its [`params`], its [`caller`], its [`group`], and the tenants and streams of its [`scope`].
//!
//! [`check`] applies the limits before the query runs, and [`inspect`] finds the streams and times that it reads. The
//! [`context`] then goes with every task, has the [`ticket`], and collects the [`omissions`].

mod caller;
pub(crate) mod check;
mod context;
mod group;
pub(crate) mod inspect;
mod metadata_bounds;
mod omissions;
mod params;
mod scope;
mod tenant_label;
mod ticket;

pub(crate) use caller::Caller;
pub(crate) use context::{Purpose, ReadStateSink, RequestContext, tenant_budget};
pub(crate) use group::{GroupHeaders, QueryGroup};
pub(crate) use metadata_bounds::MetadataBounds;
pub(crate) use omissions::{Omissions, describe_times};
pub(crate) use params::{
    FieldsRequest, InstantRequest, RangeRequest, StreamsRequest, bad_parameter, positive, step, takes_all_fields,
    time_range,
};
pub(crate) use scope::{Rewritten, Scope, TenantScope};
pub(crate) use tenant_label::{ORIGINAL, TENANT, TenantLabel};
pub(crate) use ticket::Ticket;

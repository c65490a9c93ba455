//! The conventions that the handlers of all services share.
//!
//! - `error` maps errors to HTTP responses, and `grpc_error` translates those for gRPC clients.
//! - `html` builds status pages.
//! - `encoding_flags` reads the form of response that Grafana asks for.

mod encoding_flags;
mod error;
pub(crate) mod grpc_error;
mod html;

#[cfg(test)]
pub(crate) use self::error::NO_ORG_ID;
pub use self::{
    encoding_flags::{has_encoding_flag, wants_categorized_labels},
    error::ApiError,
    html::{Markup, accepts_html, root_of, status_page},
};

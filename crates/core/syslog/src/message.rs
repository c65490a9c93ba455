//! A parsed message.

use skald_timestamps::Time;

use crate::{
    priority::{Facility, Severity},
    structured_data::StructuredData,
};

/// The header fields and the text of a message. They borrow from the received bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message<'a> {
    /// The facility, if the message starts with a priority.
    pub facility: Option<Facility>,
    /// The severity from the priority, or else from a vendor's format.
    pub severity: Option<Severity>,
    /// The sender's timestamp.
    pub time: Option<Time<'a>>,
    /// Name or address of the host that created the message.
    pub hostname: Option<&'a str>,
    /// The program, which RFC 3164 calls the tag.
    pub app_name: Option<&'a str>,
    /// The process id.
    pub proc_id: Option<&'a str>,
    /// The type of the message, such as `SYS-5-CONFIG_I`.
    pub msg_id: Option<&'a str>,
    /// The structured data of RFC 5424.
    pub structured_data: StructuredData<'a>,
    /// All bytes after the header. They need not be UTF-8.
    pub text: &'a [u8],
}

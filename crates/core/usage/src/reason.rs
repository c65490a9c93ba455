//! The reasons why pushed lines are not shown, each with its name and the sentences that people read.

macro_rules! reasons {
    ($($variant:ident = $name:literal: $text:literal;)+) => {
        /// A reason why lines are not stored, or with [`Reason::Expired`] why stored lines are hidden at once.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Reason {
            $(#[doc = $text] $variant,)+
        }

        impl Reason {
            /// All reasons.
            pub const ALL: &[Self] = &[$(Self::$variant),+];

            /// The name in the record, the API and the log. Released names never change.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }

            /// The cause and its remedy.
            pub fn text(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }
        }
    };
}

reasons! {
    MissingLabels = "missing_labels":
        "The stream has no labels. Give it at least one.";
    InvalidLabels = "invalid_labels":
        "A label name is invalid. Use only letters, digits and underscores, and no digit first.";
    MaxLabelNames = "max_label_names_per_series":
        "The stream has too many labels. Send some as structured metadata, or raise limits_config.max_label_names_per_series.";
    LabelNameTooLong = "label_name_too_long":
        "A label name is too long. Shorten it, or raise limits_config.max_label_name_length.";
    LabelValueTooLong = "label_value_too_long":
        "A label value is too long. Send it in the line, or raise limits_config.max_label_value_length.";
    DuplicateLabelNames = "duplicate_label_names":
        "The stream has two labels of the same name. Remove one in the agent.";
    MissingEnforcedLabels = "missing_enforced_labels":
        "The stream lacks a label that limits_config.enforced_labels requires. Add it in the agent.";
    LineTooLong = "line_too_long":
        "The lines are too long. Shorten them, or raise limits_config.max_line_size.";
    TooOld = "greater_than_max_sample_age":
        "The timestamps are too old. Check the sender's clock, or raise limits_config.reject_old_samples_max_age.";
    OtherUnit = "wrong_unit_of_time":
        "The timestamps are in seconds, milliseconds or microseconds. Send nanoseconds. In a document's date or a Kafka record, correct the sender's conversion.";
    TooFarInFuture = "too_far_in_future":
        "The timestamps are in the future. Check the sender's clock and time zone, or raise limits_config.creation_grace_period.";
    MetadataTooLarge = "structured_metadata_too_large":
        "The structured metadata is too large. Send less, or raise limits_config.max_structured_metadata_size.";
    MetadataTooMany = "structured_metadata_too_many":
        "The lines have too many pairs of structured metadata. Send fewer, or raise limits_config.max_structured_metadata_entries_count.";
    RateLimited = "rate_limited":
        "The tenant sends faster than its limit. Throttle its largest streams, or raise limits_config.ingestion_rate_mb.";
    PerStreamRateLimit = "per_stream_rate_limit":
        "The stream sends faster than its limit. Add a label that tells its senders apart, or raise limits_config.per_stream_rate_limit.";
    StreamLimit = "stream_limit":
        "The tenant has too many active streams. Send labels with many values as structured metadata, or raise limits_config.max_global_streams_per_user.";
    Blocked = "blocked_ingestion":
        "An operator has blocked the tenant's pushes. Ask them to remove limits_config.block_ingestion_until.";
    Unreadable = "unreadable_entry":
        "Single entries cannot be parsed. Correct the sender, which Skald's log names.";
    UnreadableBody = "unreadable_body":
        "The body cannot be parsed. Check the sender's format, Content-Type and Content-Encoding.";
    UnknownBody = "unknown_body":
        "The body has no logs in the format of its endpoint. Check the URL in the agent.";
    PushTooLarge = "request_body_too_large":
        "The push is too large, as sent or once decoded. Send smaller batches, or raise distributor.max_recv_msg_size.";
    BrokenOff = "broken_off":
        "The connection ended before the body was complete. Check the timeouts of the agent and of proxies.";
    Unavailable = "unavailable":
        "Skald was overloaded, or too few ingesters answered. An operator finds the cause in the distributors' logs.";
    DiskFull = "disk_full":
        "The disk of an ingester is full. An operator must free some of it, enlarge it, or shorten the retention.";
    SyslogDropped = "syslog_dropped":
        "A syslog listener could not store its messages in time. Send over TCP, and check the tenant's limits.";
    RuleDrop = "dropped_by_rule":
        "An ingestion rule drops these lines. To keep them, change it in limits_config.ingestion_rules.";
    RuleSample = "sampled_by_rule":
        "An ingestion rule keeps only a sample. To keep more, raise its ratio in limits_config.ingestion_rules.";
    RuleThrottle = "throttled_by_rule":
        "An ingestion rule drops the lines above a rate. Log less, or raise its lines_per_second or bytes_per_second in limits_config.ingestion_rules.";
    NoCredentials = "missing_credentials":
        "The pushes have no credentials. Give the agent a token, or a name and password.";
    WrongCredentials = "wrong_credentials":
        "The credentials are wrong or have expired. Renew them in the agent.";
    Forbidden = "forbidden":
        "The user may not push to this tenant. Give it the tenant and the permission push, or correct X-Scope-OrgID.";
    CrossSite = "cross_site":
        "The pushes come from a web page of another site. Send them through a collector, or a proxy that removes Origin and Sec-Fetch-Site.";
    NoTenant = "missing_tenant":
        "No tenant is named. Set the header X-Scope-OrgID in the agent, or the tenant of the Kafka topic.";
    InvalidTenant = "invalid_tenant":
        "The tenant is invalid, or several are named. Correct the header X-Scope-OrgID, or tenant_from of the Kafka topic.";
    Expired = "past_retention":
        "The lines were stored, but were already past their retention period. Queries hide them, and compaction removes them. Check the timestamps, or raise limits_config.retention_period or the period in retention_stream.";
}

impl Reason {
    /// The `reason` label of `loki_discarded_samples_total`, which is Loki's.
    pub fn label(self) -> &'static str {
        if self == Self::OtherUnit { Self::TooOld.name() } else { self.name() }
    }

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| reason.name() == name)
    }
}

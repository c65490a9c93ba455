//! `storage_config.s3`.

use super::{CONSTANT, Foreign, harmless, replaced};

pub(super) const KEYS: &[Foreign] = &[
    replaced("storage_config.s3.s3", "see storage_config.backend for a store in memory"),
    harmless("storage_config.s3.list_objects_version", CONSTANT),
    harmless("storage_config.s3.dualstack_enabled", CONSTANT),
    harmless(
        "storage_config.s3.native_aws_auth_enabled",
        "without access keys, credentials come from the environment or the instance's role",
    ),
    harmless("storage_config.s3.part_size", CONSTANT),
    harmless("storage_config.s3.max_retries", CONSTANT),
    harmless("storage_config.s3.trace", CONSTANT),
    harmless("storage_config.s3.http_config.*", CONSTANT),
    replaced("storage_config.s3.signature_version", "requests are always signed with version 4").unless(&["v4"]),
    harmless("storage_config.s3.backoff_config", CONSTANT),
    harmless("storage_config.s3.disable_dualstack", CONSTANT),
    replaced("storage_config.s3.dynamodb", "there is no DynamoDB, and an index in it cannot be imported"),
    harmless("storage_config.s3.chunk_delimiter", CONSTANT),
];

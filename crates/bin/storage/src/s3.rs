//! Conversion of `storage_config.s3` into the client's configuration.

use anyhow::{Result, anyhow};
use skald_blob::{S3Checksum, S3Config, S3Encryption, S3Options};
use skald_config::{S3BucketLookup, S3EncryptionType};

use crate::non_empty;

pub(crate) fn config(s3: &skald_config::S3Config) -> Result<S3Config> {
    let endpoint = s3.endpoint_url().map_err(|text| anyhow!("storage_config.s3.endpoint {text}"))?;
    let allow_http = endpoint.as_ref().is_some_and(|endpoint| endpoint.starts_with("http://"));
    Ok(S3Config {
        bucket: s3.bucketnames.first().cloned().unwrap_or_default(),
        endpoint,
        region: non_empty(&s3.region),
        access_key_id: non_empty(&s3.access_key_id),
        secret_access_key: non_empty(s3.secret_access_key.reveal()),
        session_token: non_empty(s3.session_token.reveal()),
        path_style: s3.s3forcepathstyle || s3.bucket_lookup_type == S3BucketLookup::Path,
        allow_http,
        options: options(s3),
    })
}

fn options(s3: &skald_config::S3Config) -> S3Options {
    S3Options {
        encryption: match s3.sse.kind {
            S3EncryptionType::Bucket if s3.sse_encryption => S3Encryption::Store,
            S3EncryptionType::Bucket => S3Encryption::Bucket,
            S3EncryptionType::S3 => S3Encryption::Store,
            S3EncryptionType::Kms => {
                S3Encryption::Kms { key: s3.sse.kms_key_id.clone(), context: non_empty(&s3.sse.kms_encryption_context) }
            }
        },
        storage_class: non_empty(&s3.storage_class),
        sts_endpoint: non_empty(&s3.sts_endpoint)
            .map(|url| if url.contains("://") { url } else { format!("https://{url}") }),
        checksum: if s3.send_content_md5 { S3Checksum::Md5 } else { S3Checksum::Crc32 },
        ..S3Options::default()
    }
}

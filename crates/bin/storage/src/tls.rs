//! The certificates of a store's connections.

use anyhow::Result;
use skald_blob::{StoreConfig, StoreTls};
use skald_config::{S3HttpConfig, StorageConfig};
use skald_tls::{ClientFiles, SYSTEM_CA_SETTING, Source};

/// Loads the certificates that `storage` names into `config`. Blocks.
pub(crate) fn add(mut config: StoreConfig, storage: &StorageConfig) -> Result<StoreConfig> {
    let system = ClientFiles::trusting(SYSTEM_CA_SETTING, "");
    match &mut config {
        StoreConfig::Filesystem { .. } | StoreConfig::Memory => {}
        StoreConfig::Gcs(gcs) => gcs.tls = load(&system)?,
        StoreConfig::Azure(azure) => azure.tls = load(&system)?,
        StoreConfig::S3(s3) => {
            let files = s3_files(&storage.s3.http_config);
            s3.options.tls = load(&files)?;
            // STS may be the store itself, or Amazon's beside a private store. It gets the identity, so it is checked.
            s3.options.sts_tls = load(&ClientFiles { keeps_system_cas: true, skips_verification: false, ..files })?;
        }
    }
    Ok(config)
}

fn s3_files(http: &S3HttpConfig) -> ClientFiles {
    let cert = Source::file("storage_config.s3.http_config.cert_file", &http.cert_file);
    let key = Source::file("storage_config.s3.http_config.key_file", &http.key_file);
    ClientFiles {
        identity: cert.zip(key),
        skips_verification: http.insecure_skip_verify,
        ..ClientFiles::trusting("storage_config.s3.http_config.ca_file", &http.ca_file)
    }
}

fn load(files: &ClientFiles) -> Result<StoreTls> {
    Ok(StoreTls::new(files.load()?.config(&[])))
}

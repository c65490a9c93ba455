//! Chooses the credentials in the order of Amazon's SDKs: configured keys, keys in the environment, web identity, a
//! profile, and the role of the container or instance.

use std::sync::Arc;

use object_store::StaticCredentialProvider;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, AwsCredential, AwsCredentialProvider};

use super::S3Config;
use super::address::amazon_endpoint;
use super::profile::Profile;
use crate::transport::{Connector, chain_text};
use crate::{remote, renewal};

/// The configured keys, or else the environment's credentials. Configured keys get the environment's session token only
/// if they are the environment's own keys, as after expansion of variables.
pub(super) fn provider(
    config: &S3Config,
    environment: &AmazonS3Builder,
    profile: &Profile,
    region: &str,
) -> Result<AwsCredentialProvider, String> {
    let keys = config.access_key_id.clone().zip(config.secret_access_key.clone());
    let variable = |key| environment.get_config_value(&key);
    let mut own = keys.map(|(key_id, secret_key)| {
        let is_theirs = variable(AmazonS3ConfigKey::AccessKeyId).as_ref() == Some(&key_id);
        let theirs = || if is_theirs { variable(AmazonS3ConfigKey::Token) } else { None };
        AwsCredential { token: config.session_token.clone().or_else(theirs), key_id, secret_key }
    });
    let has_web_identity = variable(AmazonS3ConfigKey::WebIdentityTokenFile).is_some();
    let has_identity = has_web_identity || variable(AmazonS3ConfigKey::AccessKeyId).is_some();
    if own.is_none() && !has_identity {
        own = profile.keys()?;
    }
    let (id, token) = match &own {
        Some(own) => (Some(own.key_id.clone()), own.token.clone()),
        None => (variable(AmazonS3ConfigKey::AccessKeyId), variable(AmazonS3ConfigKey::Token)),
    };
    // The client assumes that these are valid header values.
    if [id, token].iter().flatten().any(|text| !text.bytes().all(|b| b.is_ascii_graphic() || b == b' ')) {
        return Err(
            "the access key or the session token holds a line break or another character that no key has".to_owned()
        );
    }
    if let Some(own) = own {
        return Ok(Arc::new(StaticCredentialProvider::new(own)));
    }
    let builder = environment.clone().with_bucket_name(&config.bucket).with_region(region);
    let builder = builder.with_config(AmazonS3ConfigKey::StsEndpoint, sts_endpoint(config, environment, region));
    let mut builder = builder.with_client_options(remote::login_options(false)).with_retry(remote::login_retry());
    if has_web_identity && variable(AmazonS3ConfigKey::RoleArn).is_some() {
        // The identity is a secret, and never travels without TLS.
        let client = config.options.sts_tls.builder().https_only(true).timeout(remote::LOGIN_TIMEOUT);
        builder = builder.with_http_connector(Connector::new(client)?);
    }
    let store = builder.build().map_err(|e| chain_text(&e))?;
    Ok(renewal::keeping_old(store.credentials().clone()))
}

/// The URL of the service that exchanges a web identity for keys.
fn sts_endpoint(config: &S3Config, environment: &AmazonS3Builder, region: &str) -> String {
    let named =
        config.options.sts_endpoint.clone().or_else(|| environment.get_config_value(&AmazonS3ConfigKey::StsEndpoint));
    named.unwrap_or_else(|| amazon_endpoint("sts", region))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn configured_keys_ignore_a_foreign_session_token() {
        let variables = |id: &str| {
            let builder = AmazonS3Builder::new().with_access_key_id(id).with_secret_access_key("theirs");
            builder.with_token("token")
        };
        let config = S3Config { bucket: "logs".into(), ..S3Config::default() };
        let keys =
            S3Config { access_key_id: Some("ours".into()), secret_access_key: Some("secret".into()), ..config.clone() };
        let temporary = S3Config { session_token: Some("own".into()), ..keys.clone() };
        let filled_in = S3Config { access_key_id: Some("theirs".into()), ..keys.clone() };
        for (config, id, token) in [
            (&config, "theirs", Some("token")),
            (&keys, "ours", None),
            (&temporary, "ours", Some("own")),
            (&filled_in, "theirs", Some("token")),
        ] {
            let found = provider(config, &variables("theirs"), &Profile::locate(|_| None), "r")
                .unwrap()
                .get_credential()
                .await
                .unwrap();
            assert_eq!((found.key_id.as_str(), found.token.as_deref()), (id, token));
        }
        let error = provider(&config, &variables("theirs\n"), &Profile::locate(|_| None), "r").err().unwrap();
        assert!(error.contains("line break"), "{error}");
    }

    #[tokio::test]
    async fn a_profile_comes_after_the_environment_and_before_the_instance() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "[default]\naws_access_key_id=profile\naws_secret_access_key=s").unwrap();
        let profile =
            Profile::locate(|name| (name == "AWS_SHARED_CREDENTIALS_FILE").then(|| file.path().display().to_string()));
        let metadata = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let instance =
            AmazonS3Builder::new().with_metadata_endpoint(format!("http://{}", metadata.local_addr().unwrap()));
        let keys = instance.clone().with_access_key_id("environment").with_secret_access_key("s");
        let config = S3Config { bucket: "logs".into(), ..S3Config::default() };
        for (environment, id) in [(instance, "profile"), (keys, "environment")] {
            let found = provider(&config, &environment, &profile, "r").unwrap().get_credential().await.unwrap();
            assert_eq!(found.key_id, id);
        }
    }

    #[test]
    fn sts_follows_the_setting_then_the_variable_then_the_region() {
        let mut config = S3Config::default();
        let environment = AmazonS3Builder::new();
        assert_eq!(sts_endpoint(&config, &environment, "cn-north-1"), "https://sts.cn-north-1.amazonaws.com.cn");
        let environment = environment.with_config(AmazonS3ConfigKey::StsEndpoint, "https://variable");
        assert_eq!(sts_endpoint(&config, &environment, "r"), "https://variable");
        config.options.sts_endpoint = Some("https://setting".into());
        assert_eq!(sts_endpoint(&config, &environment, "r"), "https://setting");
    }
}

//! The Kafka consumer, which stores records through the distributor of its process.

use std::sync::Arc;

use anyhow::Result;
use async_trait::async_trait;
use skald_config::Config;
use skald_distributor::{Distributor, Sender};
use skald_http_formats::push::{IngestError, Records};
use skald_kafka::{KafkaConsumer, KafkaParts, Sink, Skip};
use skald_model::TenantId;
use skald_monitor::Dependency;
use skald_server::NO_AUTH_TENANT;
use skald_usage::{Amount, Reason, Refusal};

use crate::process::Process;

pub(super) fn verify(config: &Config) -> Result<()> {
    Ok(skald_kafka::verify(&config.kafka)?)
}

pub(super) async fn assemble(process: &mut Process) -> Result<()> {
    let sink = Arc::new(DistributorSink(super::distributor::get_or_start(process).await?));
    let config = &process.shared.config;
    let fixed_tenant = (!config.auth_enabled).then(|| TenantId::new(NO_AUTH_TENANT)).transpose()?;
    let consumer = Arc::new(process.metrics.register(|registry| {
        KafkaConsumer::start(KafkaParts {
            config: config.kafka.clone(),
            fixed_tenant,
            body_bytes_max: config.distributor.max_recv_msg_size.as_usize(),
            sink,
            clock: process.shared.clock.clone(),
            registry,
        })
    })?);
    // Readiness ignores the brokers, so that their outage does not take the process's other roles out of service.
    let checked = Arc::clone(&consumer);
    process.lifecycle.add_dependency("kafka-brokers", move || checked.health());
    let checked = Arc::clone(&consumer);
    process.shared.follow_check(Dependency::Kafka, &process.lifecycle, move || checked.health());
    process.lifecycle.add_drain_step("kafka", move || async move { consumer.shutdown().await });
    Ok(())
}

struct DistributorSink(Arc<Distributor>);

#[async_trait]
impl Sink for DistributorSink {
    async fn ingest(&self, tenant: &TenantId, topic: &str, records: Arc<dyn Records>) -> Result<(), IngestError> {
        let sender =
            Sender { tenant: tenant.clone(), client: format!("topic {topic}"), user_agent: "kafka".to_owned() };
        self.0.ingest(Arc::new(sender), records).await
    }

    fn skipped(&self, tenant: Option<&TenantId>, skip: &Skip) {
        let reason = match skip {
            Skip::Tombstone => return,
            Skip::Unreadable => Reason::Unreadable,
            Skip::TooLarge(_) => Reason::PushTooLarge,
            Skip::NoTenant => Reason::NoTenant,
            Skip::InvalidTenant => Reason::InvalidTenant,
        };
        self.0.refusals().refused(tenant, Refusal::new(reason), Amount::of_lines(1, 0));
    }
}

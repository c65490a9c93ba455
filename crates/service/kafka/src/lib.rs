//! The Kafka consumer.

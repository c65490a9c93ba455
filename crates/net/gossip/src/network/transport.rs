//! memberlist's sockets, with an option to send clear text while accepting encrypted messages.
//!
//! A running cluster needs this step before its first member encrypts. memberlist has no such option, since it decrypts
//! only if it also encrypts. However, it skips encryption for a transport that claims to be secure.
//!
//! The sockets outlive each memberlist that uses them; see `node`.

use super::NodeName;
use memberlist::{
    agnostic::RuntimeLite,
    proto::Payload,
    tokio::{TokioNetTransport, TokioRuntime, TokioSocketAddrResolver, TokioTcp},
    transport::{PacketSubscriber, StreamSubscriber, Transport},
};
use std::{net::SocketAddr, sync::Arc};

type Net = TokioNetTransport<NodeName, TokioSocketAddrResolver, TokioTcp>;
type Instant = <TokioRuntime as RuntimeLite>::Instant;

/// UDP and TCP. Clones share them.
#[derive(Clone)]
pub(super) struct Sockets {
    net: Arc<Net>,
    sends_clear_text: bool,
}

impl Sockets {
    pub(super) async fn bind(
        options: <Net as Transport>::Options,
        sends_clear_text: bool,
    ) -> Result<Self, <Net as Transport>::Error> {
        Ok(Self { net: Arc::new(Net::new(options).await?), sends_clear_text })
    }

    /// Whether the tasks that read from the sockets are running.
    pub(super) fn are_read(&self) -> bool {
        !self.net.packet().is_closed() && !self.net.stream().is_closed()
    }

    pub(super) async fn close(&self) -> Result<(), <Net as Transport>::Error> {
        self.net.shutdown().await
    }
}

impl Transport for Sockets {
    type Error = <Net as Transport>::Error;
    type Id = NodeName;
    type Address = SocketAddr;
    type ResolvedAddress = SocketAddr;
    type Resolver = TokioSocketAddrResolver;
    type Connection = <Net as Transport>::Connection;
    type Runtime = TokioRuntime;
    type Options = Self;

    async fn new(sockets: Self) -> Result<Self, Self::Error> {
        Ok(sockets)
    }

    fn packet_secure(&self) -> bool {
        self.sends_clear_text
    }

    fn stream_secure(&self) -> bool {
        self.sends_clear_text
    }

    async fn resolve(&self, addr: &SocketAddr) -> Result<SocketAddr, Self::Error> {
        self.net.resolve(addr).await
    }

    fn local_id(&self) -> &NodeName {
        self.net.local_id()
    }

    fn local_address(&self) -> &SocketAddr {
        self.net.local_address()
    }

    fn advertise_address(&self) -> &SocketAddr {
        self.net.advertise_address()
    }

    fn max_packet_size(&self) -> usize {
        self.net.max_packet_size()
    }

    fn header_overhead(&self) -> usize {
        self.net.header_overhead()
    }

    fn blocked_address(&self, addr: &SocketAddr) -> Result<(), Self::Error> {
        self.net.blocked_address(addr)
    }

    async fn send_to(&self, addr: &SocketAddr, packet: Payload) -> Result<(usize, Instant), Self::Error> {
        self.net.send_to(addr, packet).await
    }

    async fn open(&self, addr: &SocketAddr, deadline: Instant) -> Result<Self::Connection, Self::Error> {
        self.net.open(addr, deadline).await
    }

    fn packet(&self) -> PacketSubscriber<SocketAddr, Instant> {
        self.net.packet()
    }

    fn stream(&self) -> StreamSubscriber<SocketAddr, Self::Connection> {
        self.net.stream()
    }

    fn packet_reliable(&self) -> bool {
        self.net.packet_reliable()
    }

    /// Leaves the sockets to the next memberlist, or to [`Sockets::close`].
    async fn shutdown(&self) -> Result<(), Self::Error> {
        Ok(())
    }
}

//! Syslog over UDP. Senders cannot be slowed down, so messages that find no room are dropped and counted.

use std::{
    fs, io,
    net::SocketAddr,
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    time::Duration,
};

use skald_runtime::blocking;
use skald_syslog::datagram_messages;
use socket2::SockRef;
use tokio::{
    net::UdpSocket,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{
    listener::{Listener, Source},
    metrics::Dropped,
    proxy,
    queue::Queue,
};

/// Largest size of a listener's queue. It holds about 100 000 messages of 200 bytes while they cannot be stored.
pub(super) const QUEUE_BYTES: usize = 32 << 20;

/// Requested size of the kernel's receive buffer. Linux limits it to `net.core.rmem_max`.
const SOCKET_BUFFER_BYTES: usize = 8 << 20;

/// No datagram is larger.
const DATAGRAM_BYTES_MAX: usize = 64 << 10;

/// Interval for reading the kernel's count of dropped datagrams.
const DROPS_INTERVAL: Duration = Duration::from_secs(5);

/// Time limit for emptying the receive buffer at shutdown, while senders may continue.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn bind(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = std::net::UdpSocket::bind(address)?;
    socket.set_nonblocking(true)?;
    // Some systems reject a size above their limit. The default size still works.
    let _ = SockRef::from(&socket).set_recv_buffer_size(SOCKET_BUFFER_BYTES);
    UdpSocket::from_std(socket)
}

/// Receives datagrams until `stop` is cancelled.
pub(super) async fn run(socket: UdpSocket, listener: Arc<Listener>, queue: Queue, stop: CancellationToken) {
    let split = |datagram: &[u8], peer| {
        let proxied = if listener.proxy_protocol { proxy::split(datagram).ok() } else { None };
        let (sender, datagram) = proxied.unwrap_or((None, datagram));
        let source = Source::new(sender.unwrap_or(peer));
        let messages = datagram_messages(datagram, listener.message_bytes_max);
        let queued = messages.map(|raw| queue.try_push(listener.receive(raw, &source)));
        let cause = "UDP messages arrive faster than they are stored: check the tenant's limits, or use TCP";
        listener.dropped(Dropped::QueueFull, queued.filter(|is_queued| !is_queued).count() as u64, cause);
    };
    // A panic loses one datagram. No sender can end the listener.
    let enqueue = |datagram: &[u8], peer| _ = catch_unwind(AssertUnwindSafe(|| split(datagram, peer)));
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let receive = async {
        loop {
            // An error concerns one datagram. `recv_from` is cancel safe.
            if let Ok((len, peer)) = socket.recv_from(&mut buffer).await {
                enqueue(&buffer[..len], peer);
            }
        }
    };
    tokio::select! {
        () = stop.cancelled() => {}
        () = receive => {}
        () = count_kernel_drops(&socket, &listener) => {}
    }
    // Unlike tokio's socket, this one also sees datagrams that the runtime has not noticed yet.
    let (Ok(socket), deadline) = (socket.into_std(), Instant::now() + CLOSE_TIMEOUT) else { return };
    while Instant::now() < deadline
        && let Ok((len, peer)) = socket.recv_from(&mut buffer)
    {
        enqueue(&buffer[..len], peer);
        tokio::task::consume_budget().await;
    }
}

/// Copies the kernel's count of dropped datagrams to the metrics. Never returns.
async fn count_kernel_drops(socket: &UdpSocket, listener: &Listener) {
    let (descriptor, mut counted) = (socket.as_raw_fd(), 0);
    loop {
        sleep(DROPS_INTERVAL).await;
        if let Ok(Some(drops)) = blocking(move || kernel_drops(descriptor)).await {
            let cause = "the kernel dropped UDP messages: raise the sysctl net.core.rmem_max, or use TCP";
            listener.dropped(Dropped::SocketBuffer, drops.wrapping_sub(counted).into(), cause);
            counted = drops;
        }
    }
}

/// Returns the number of datagrams that did not fit in a socket's receive buffer. Only Linux reports it.
fn kernel_drops(descriptor: i32) -> Option<u32> {
    /// Column of a socket's inode in the tables. The drops are in the last one.
    const INODE: usize = 9;
    let inode = fs::metadata(format!("/proc/self/fd/{descriptor}")).ok()?.ino().to_string();
    ["/proc/self/net/udp", "/proc/self/net/udp6"].into_iter().find_map(|path| {
        let table = fs::read_to_string(path).ok()?;
        let row = table.lines().find(|row| row.split_whitespace().nth(INODE) == Some(&inode))?;
        row.split_whitespace().next_back()?.parse().ok()
    })
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_reports_each_dropped_datagram() {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        SockRef::from(&socket).set_recv_buffer_size(4096).unwrap();
        socket.set_nonblocking(true).unwrap();
        for _ in 0..100 {
            socket.send_to(&[0; 1000], socket.local_addr().unwrap()).unwrap();
        }
        let received = (0..100).take_while(|_| socket.recv(&mut [0]).is_ok()).count() as u32;
        assert!(received < 100);
        assert_eq!(kernel_drops(socket.as_raw_fd()), Some(100 - received));
    }
}

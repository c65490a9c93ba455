//! On-disk queue of requests for one receiver. Each request is a file named `<number>-<samples>`, which is written and
//! read as a whole and removed once delivered.

use std::{
    collections::VecDeque,
    fs::{self, File},
    io::{self, Write as _},
    path::PathBuf,
};

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::Notify;

/// A folder of requests, oldest first.
pub(super) struct Queue {
    folder: PathBuf,
    /// Size above which the oldest requests are dropped.
    bytes_max: u64,
    /// Total size of the tenant's queues.
    bytes: Gauge,
    state: Mutex<State>,
    filled: Notify,
}

#[derive(Default)]
struct State {
    waiting: VecDeque<Request>,
    bytes: u64,
    next: u64,
}

/// One request on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Request {
    number: u64,
    /// Number of samples.
    pub(super) samples: u64,
    bytes: u64,
}

impl Request {
    fn name(&self) -> String {
        format!("{:020}-{}", self.number, self.samples)
    }
}

impl Queue {
    /// Opens the queue in `folder`, creating the folder if needed. Blocking.
    pub(super) fn open(folder: PathBuf, bytes_max: u64, bytes: Gauge) -> io::Result<Self> {
        fs::create_dir_all(&folder)?;
        let mut waiting = Vec::new();
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let name = entry.file_name();
            let parsed = name.to_str().and_then(|name| {
                let (number, samples) = name.split_once('-')?;
                Some((number.parse().ok()?, samples.parse().ok()?))
            });
            match parsed {
                Some((number, samples)) => {
                    waiting.push(Request { number, samples, bytes: entry.metadata()?.len() });
                }
                // A partial write from a previous process.
                None if entry.path().extension().is_some_and(|it| it == "unfinished") => fs::remove_file(entry.path())?,
                // On Loki's volume, its own log of samples lies in such a folder.
                None => {}
            }
        }
        waiting.sort();
        let total = waiting.iter().map(|request| request.bytes).sum();
        bytes.inc_by(total as i64);
        let next = waiting.last().map_or(0, |request| request.number + 1);
        let state = Mutex::new(State { waiting: waiting.into(), bytes: total, next });
        Ok(Self { folder, bytes_max, bytes, state, filled: Notify::new() })
    }

    /// Appends a request of `samples` samples. Returns the number of older samples dropped to make space. Blocking.
    pub(super) fn append(&self, body: &[u8], samples: u64) -> io::Result<u64> {
        let number = {
            let mut state = self.state.lock();
            state.next += 1;
            state.next - 1
        };
        let request = Request { number, samples, bytes: body.len() as u64 };
        let unfinished = self.folder.join(format!("{number}.unfinished"));
        let mut file = File::create(&unfinished)?;
        file.write_all(body)?;
        file.sync_data()?;
        fs::rename(&unfinished, self.folder.join(request.name()))?;
        File::open(&self.folder)?.sync_all()?;
        let mut dropped = Vec::new();
        {
            let mut state = self.state.lock();
            // Groups append concurrently, so a later number may already be queued.
            let at = state.waiting.partition_point(|other| other.number < number);
            state.waiting.insert(at, request);
            state.bytes += request.bytes;
            while state.bytes > self.bytes_max && state.waiting.len() > 1 {
                let Some(oldest) = state.waiting.pop_front() else { break };
                state.bytes -= oldest.bytes;
                dropped.push(oldest);
            }
        }
        self.bytes.inc_by(request.bytes as i64);
        for request in &dropped {
            self.bytes.dec_by(request.bytes as i64);
            remove(self.folder.join(request.name()))?;
        }
        self.filled.notify_one();
        Ok(dropped.iter().map(|request| request.samples).sum())
    }

    /// Returns the oldest request and its body, or `None` if the queue is empty. Blocking.
    pub(super) fn first(&self) -> io::Result<Option<(Request, Vec<u8>)>> {
        loop {
            let Some(request) = self.state.lock().waiting.front().copied() else { return Ok(None) };
            match fs::read(self.folder.join(request.name())) {
                Ok(body) => return Ok(Some((request, body))),
                // A concurrent append dropped the request to make space.
                Err(error) if error.kind() == io::ErrorKind::NotFound => self.forget(request),
                Err(error) => return Err(error),
            }
        }
    }

    /// Removes a request that was delivered or permanently rejected. Blocking.
    pub(super) fn remove(&self, request: Request) -> io::Result<()> {
        self.forget(request);
        remove(self.folder.join(request.name()))
    }

    fn forget(&self, request: Request) {
        let mut state = self.state.lock();
        if let Some(at) = state.waiting.iter().position(|other| *other == request) {
            state.waiting.remove(at);
            state.bytes -= request.bytes;
            self.bytes.dec_by(request.bytes as i64);
        }
    }

    /// Returns true if no request is queued.
    pub(super) fn is_empty(&self) -> bool {
        self.state.lock().waiting.is_empty()
    }

    /// Waits until a request has been appended since the last call.
    pub(super) async fn filled(&self) {
        self.filled.notified().await;
    }
}

fn remove(path: PathBuf) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(folder: &tempfile::TempDir, bytes_max: u64) -> (Queue, Gauge) {
        let gauge = Gauge::default();
        (Queue::open(folder.path().join("t/a"), bytes_max, gauge.clone()).unwrap(), gauge)
    }

    #[test]
    fn in_order_across_restarts() {
        let folder = tempfile::tempdir().unwrap();
        let (queue, _) = open(&folder, 1000);
        for body in ["a", "b", "c"] {
            assert_eq!(queue.append(body.as_bytes(), 2).unwrap(), 0);
        }
        let (request, body) = queue.first().unwrap().unwrap();
        assert_eq!((body.as_slice(), request.samples), (b"a".as_slice(), 2));
        queue.remove(request).unwrap();
        fs::write(folder.path().join("t/a/7.unfinished"), "x").unwrap();

        let (queue, gauge) = open(&folder, 1000);
        assert_eq!(gauge.get(), 2);
        queue.append(b"d", 1).unwrap();
        let mut got = Vec::new();
        while let Some((request, body)) = queue.first().unwrap() {
            got.extend(body);
            queue.remove(request).unwrap();
        }
        assert_eq!((got.as_slice(), gauge.get()), (b"bcd".as_slice(), 0));
    }

    #[test]
    fn a_full_queue_drops_the_oldest_requests() {
        let folder = tempfile::tempdir().unwrap();
        let (queue, gauge) = open(&folder, 10);
        assert_eq!(queue.append(b"12345", 5).unwrap(), 0);
        assert_eq!(queue.append(b"67890", 5).unwrap(), 0);
        assert_eq!(queue.append(b"abcdef", 6).unwrap(), 10);
        assert_eq!((queue.first().unwrap().unwrap().1.as_slice(), gauge.get()), (b"abcdef".as_slice(), 6));
        // A request that exceeds the whole capacity is still queued.
        assert_eq!(queue.append(&[b'x'; 20], 1).unwrap(), 6);
        assert_eq!(queue.first().unwrap().unwrap().1.len(), 20);
    }

    #[test]
    fn lokis_files_are_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("checkpoint.00000001")).unwrap();
        fs::write(folder.path().join("00000002"), "samples").unwrap();
        assert!(Queue::open(folder.path().to_owned(), 100, Gauge::default()).unwrap().is_empty());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 2);
    }
}

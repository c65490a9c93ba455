//! The body of an upload, streamed from memory or a file.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use tokio::io::AsyncReadExt;

use crate::{BlobError, Progress};

/// Base timeout of an attempt. The time for its bytes at [`BYTES_PER_SECOND_MIN`] is added.
const TRY_TIMEOUT: Duration = Duration::from_secs(15);

/// Minimum throughput. A slower upload counts as failed.
const BYTES_PER_SECOND_MIN: u64 = 2 << 20;

/// Bytes that may sit in a socket's buffer, where their progress is invisible.
const BUFFERED_BYTES_MAX: u64 = 4 << 20;

/// Size of a streamed chunk: large enough to be cheap, and small enough for many concurrent uploads.
const CHUNK_BYTES: usize = 256 << 10;

/// A body that can be sent again.
pub(crate) enum Body {
    Bytes(Bytes),
    File { path: PathBuf, len: u64 },
}

impl Body {
    /// The content of a file, up to its current length.
    pub(crate) async fn file(key: &str, path: &Path) -> Result<Self, BlobError> {
        let meta = tokio::fs::metadata(path).await.map_err(|e| file_error(key, path, &e))?;
        Ok(Self::File { path: path.to_path_buf(), len: meta.len() })
    }

    pub(crate) fn len(&self) -> u64 {
        match self {
            Body::Bytes(bytes) => bytes.len() as u64,
            Body::File { len, .. } => *len,
        }
    }

    /// Passes the content to `visit`, and lets other tasks run between the chunks.
    pub(crate) async fn for_each_chunk(&self, key: &str, mut visit: impl FnMut(&[u8])) -> Result<(), BlobError> {
        match self {
            Body::Bytes(bytes) => {
                for chunk in bytes.chunks(CHUNK_BYTES) {
                    visit(chunk);
                    tokio::task::yield_now().await;
                }
            }
            Body::File { path, len } => {
                let file = tokio::fs::File::open(path).await.map_err(|e| file_error(key, path, &e))?;
                let mut chunks = file_chunks(file, *len).boxed();
                while let Some(chunk) = chunks.next().await {
                    visit(&chunk.map_err(|e| file_error(key, path, &e))?);
                }
            }
        }
        Ok(())
    }

    /// Timeout of one attempt.
    pub(super) fn timeout(&self) -> Duration {
        TRY_TIMEOUT + Duration::from_secs(self.len() / BYTES_PER_SECOND_MIN)
    }

    /// Time for which a slow but working upload may show no progress.
    pub(super) fn buffering_time(&self) -> Duration {
        Duration::from_secs(self.len().min(BUFFERED_BYTES_MAX) / BYTES_PER_SECOND_MIN)
    }

    /// The body of one request. Reports to `progress` each chunk that the connection takes.
    pub(super) async fn stream(&self, key: &str, progress: Progress) -> Result<reqwest::Body, BlobError> {
        let chunks = match self {
            // An unstreamed body can follow a redirect.
            Body::Bytes(bytes) if self.len() <= BUFFERED_BYTES_MAX => return Ok(bytes.clone().into()),
            Body::Bytes(bytes) => {
                let chunks: Vec<_> = bytes.chunks(CHUNK_BYTES).map(|chunk| Ok(bytes.slice_ref(chunk))).collect();
                stream::iter(chunks).boxed()
            }
            Body::File { path, len } => {
                let file = tokio::fs::File::open(path).await.map_err(|e| file_error(key, path, &e))?;
                file_chunks(file, *len).boxed()
            }
        };
        Ok(reqwest::Body::wrap_stream(chunks.inspect(move |_| progress.record())))
    }
}

fn file_error(key: &str, path: &Path, error: &io::Error) -> BlobError {
    BlobError::Other { key: key.to_owned(), reason: format!("{}: {error}", path.display()) }
}

/// The first `len` bytes of a file. A shorter file yields an error, which aborts the request instead of storing a
/// truncated object.
fn file_chunks(file: tokio::fs::File, len: u64) -> impl Stream<Item = io::Result<Bytes>> {
    stream::try_unfold((file, len), |(mut file, left)| async move {
        if left == 0 {
            return Ok(None);
        }
        let want = usize::try_from(left).unwrap_or(usize::MAX).min(CHUNK_BYTES);
        let mut chunk = vec![0; want];
        file.read_exact(&mut chunk).await?;
        Ok(Some((Bytes::from(chunk), (file, left - want as u64))))
    })
}

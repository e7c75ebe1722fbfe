use std::fmt;
use std::future::Future;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncSeek, AsyncSeekExt, SeekFrom};
use tokio::time::timeout;

/// How long bytes wait for a full chunk. The service would take a slow, steady source for an idle one.
pub(crate) const LINGER_MAX: Duration = Duration::from_secs(1);

type BoxReader = Box<dyn AsyncRead + Send + Unpin>;
type Opening = Pin<Box<dyn Future<Output = io::Result<BoxReader>> + Send>>;

trait ReadSeek: AsyncRead + AsyncSeek + Send + Unpin {}
impl<T: AsyncRead + AsyncSeek + Send + Unpin> ReadSeek for T {}

/// The source of an upload. All but a [`Source::reader`] can be read again.
pub struct Source(Kind, Option<PathBuf>);

enum Kind {
    Bytes(Bytes),
    Open(Box<dyn FnMut() -> Opening + Send>),
    Seek(Box<dyn ReadSeek>),
    /// With the bytes of an incomplete chunk, which must outlast a broken attempt.
    Once(BoxReader, BytesMut),
}

impl Source {
    /// A source that `open` opens again for each attempt.
    pub fn open<R, F, O>(mut open: O) -> Self
    where
        R: AsyncRead + Send + Unpin + 'static,
        F: Future<Output = io::Result<R>> + Send + 'static,
        O: FnMut() -> F + Send + 'static,
    {
        Source(
            Kind::Open(Box::new(move || {
                let opening = open();
                Box::pin(async move { Ok(Box::new(opening.await?) as BoxReader) })
            })),
            None,
        )
    }

    /// A local file. A new file that is written from it without a mode gets its mode.
    pub fn file(path: impl Into<PathBuf>) -> Self {
        let path = path.into();
        let opened = path.clone();
        Source(Source::open(move || File::open(opened.clone())).0, Some(path))
    }

    /// A reader that can seek, from its beginning.
    pub fn seekable(reader: impl AsyncRead + AsyncSeek + Send + Unpin + 'static) -> Self {
        Source(Kind::Seek(Box::new(reader)), None)
    }

    /// A reader that can be read only once. An upload keeps up to 16 MiB that the service has not confirmed, so
    /// that it can resume.
    pub fn reader(reader: impl AsyncRead + Send + Unpin + 'static) -> Self {
        Source(Kind::Once(Box::new(reader), BytesMut::new()), None)
    }

    /// The permission bits of a local file. If that is missing, opening it reports so.
    pub(crate) async fn mode(&mut self) -> Option<u32> {
        #[cfg(unix)]
        if let Some(path) = &self.1 {
            use std::os::unix::fs::MetadataExt;
            let found = tokio::fs::metadata(path).await;
            return found.map_or(Some(0o600), |found| found.is_file().then(|| found.mode() & 0o777));
        }
        None
    }

    pub(crate) fn is_replayable(&self) -> bool {
        !matches!(self.0, Kind::Once(..))
    }

    pub(crate) fn bytes(&self) -> Option<&Bytes> {
        match &self.0 {
            Kind::Bytes(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Opens the source at `offset`, or at 0 if it cannot seek. Returns the position.
    pub(crate) async fn begin(&mut self, offset: u64) -> io::Result<(u64, Reader<'_>)> {
        match &mut self.0 {
            Kind::Bytes(bytes) => {
                let at = usize::try_from(offset).unwrap_or(usize::MAX).min(bytes.len());
                Ok((offset, Reader::Bytes(bytes.slice(at..))))
            }
            Kind::Open(open) => Ok((0, Reader::Owned(open().await?))),
            Kind::Seek(reader) => {
                reader.seek(SeekFrom::Start(offset)).await?;
                Ok((offset, Reader::Borrowed(reader)))
            }
            Kind::Once(reader, chunk) => Ok((0, Reader::Once(reader, chunk))),
        }
    }
}

impl From<Bytes> for Source {
    fn from(bytes: Bytes) -> Self {
        Source(Kind::Bytes(bytes), None)
    }
}

impl From<Vec<u8>> for Source {
    fn from(bytes: Vec<u8>) -> Self {
        Source(Kind::Bytes(bytes.into()), None)
    }
}

impl From<File> for Source {
    fn from(file: File) -> Self {
        Source::seekable(file)
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.0 {
            Kind::Bytes(_) => "Source(bytes)",
            Kind::Open(_) => "Source(open)",
            Kind::Seek(_) => "Source(seekable)",
            Kind::Once(..) => "Source(reader)",
        })
    }
}

pub(crate) enum Reader<'a> {
    Bytes(Bytes),
    Borrowed(&'a mut (dyn AsyncRead + Send + Unpin)),
    Owned(BoxReader),
    Once(&'a mut BoxReader, &'a mut BytesMut),
}

impl Reader<'_> {
    /// Reads the next `chunk_bytes` bytes. Fewer come from a slow source and at the end, and none only after it.
    pub(crate) async fn chunk(&mut self, chunk_bytes: usize) -> io::Result<Bytes> {
        let mut fresh = BytesMut::new();
        let (reader, chunk): (&mut (dyn AsyncRead + Send + Unpin), &mut BytesMut) = match self {
            Reader::Bytes(bytes) => return Ok(bytes.split_to(chunk_bytes.min(bytes.len()))),
            Reader::Borrowed(reader) => (*reader, &mut fresh),
            Reader::Owned(reader) => (reader, &mut fresh),
            Reader::Once(reader, chunk) => (*reader, *chunk),
        };
        chunk.reserve(chunk_bytes - chunk.len());
        let mut reader = reader.take((chunk_bytes - chunk.len()) as u64);
        if !chunk.is_empty() || reader.read_buf(chunk).await? > 0 {
            let rest = async {
                while chunk.len() < chunk_bytes && reader.read_buf(chunk).await? > 0 {}
                io::Result::Ok(())
            };
            timeout(LINGER_MAX, rest).await.unwrap_or(Ok(()))?;
        }
        let chunk = std::mem::take(chunk);
        // A short chunk that is kept for a replay must not hold the memory of a full one.
        Ok(if chunk.len() < chunk_bytes { Bytes::copy_from_slice(&chunk) } else { chunk.freeze() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn chunks(source: &mut Source, offset: u64) -> (u64, Vec<Bytes>) {
        let (at, mut reader) = source.begin(offset).await.unwrap();
        let mut chunks = Vec::new();
        loop {
            let chunk = reader.chunk(4).await.unwrap();
            if chunk.is_empty() {
                return (at, chunks);
            }
            chunks.push(chunk);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_short_chunk_outlasts_its_attempt_and_comes_after_a_second() {
        let (_open, silent) = tokio::io::duplex(1);
        let mut source = Source::reader((&b"ab"[..]).chain(silent));
        assert!(timeout(LINGER_MAX / 2, source.begin(0).await.unwrap().1.chunk(4)).await.is_err());
        assert_eq!(source.begin(0).await.unwrap().1.chunk(4).await.unwrap(), "ab");
    }

    #[tokio::test]
    async fn small_pieces_become_whole_chunks() {
        let (mut sender, pieces) = tokio::io::duplex(64);
        let feed = async {
            for piece in [&b"a"[..], b"bc", b"defgh", b"i"] {
                tokio::io::AsyncWriteExt::write_all(&mut sender, piece).await.unwrap();
                tokio::task::yield_now().await;
            }
            drop(sender);
        };
        let mut source = Source::reader(pieces);
        let ((), (at, chunks)) = tokio::join!(feed, chunks(&mut source, 0));
        assert_eq!((at, chunks), (0, vec!["abcd".into(), "efgh".into(), "i".into()]));
        assert!(!source.is_replayable());
    }

    #[tokio::test]
    async fn what_can_be_read_again_goes_on_where_it_should() {
        let cursor = || io::Cursor::new(b"abcdef".to_vec());
        let mut sources = [
            (Source::from(b"abcdef".to_vec()), 2),
            (Source::seekable(cursor()), 2),
            (Source::open(move || async move { Ok(cursor()) }), 0),
        ];
        for (source, offset) in &mut sources {
            assert!(source.is_replayable());
            for _ in 0..2 {
                let (at, chunks) = chunks(source, 2).await;
                assert_eq!(at, *offset, "{source:?}");
                assert_eq!(chunks.concat(), b"abcdef"[*offset as usize..]);
            }
        }
    }
}

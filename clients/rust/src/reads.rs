//! Reads and downloads.

use std::future::Future;

use bytes::Bytes;
use tokio::time::sleep_until;
use tonic::{Request, Status};

use crate::call::unless_cancelled;
use crate::change::{number, present};
use crate::channel::Channel;
use crate::connection::{files, recovery};
use crate::error::Outcome;
use crate::options::ReadOptions;
use crate::part::{Parts, parts};
use crate::resumption::Resumption;
use crate::retry::cancelled;
use crate::{Client, Download, Error, Result, trace_context, v1};

const WHOLE_BYTES_MAX: u64 = 64 * 1024 * 1024;

impl Client {
    /// Reads a small file into memory.
    pub async fn read(&self, path: &str, options: &ReadOptions) -> Result<(Bytes, v1::FileInfo)> {
        let (bytes, download) = self.whole(options, || self.open_file(path, options)).await?;
        Ok((bytes, present(download.file().cloned())?))
    }

    /// Opens a file of any size as a stream. Its content is complete only once it has ended without an error.
    pub async fn download(&self, path: &str, options: &ReadOptions) -> Result<Download> {
        Ok(self.open_file(path, options).await?.resuming_by(Resumption::new(self, path, &options.call)))
    }

    pub(crate) async fn open_file(&self, path: &str, options: &ReadOptions) -> Result<Download> {
        let request = v1::ReadFileRequest {
            volume: self.caller.volume(&options.call),
            path: path.into(),
            revision: 0,
            offset: number(options.offset),
            limit: number(options.limit.unwrap_or_default()),
        };
        self.open(path, options, request, |channel, request| async move {
            Ok(parts(files(channel).read_file(request).await?.into_inner()))
        })
        .await
    }

    /// Reads the content of a revision into memory. Revision 0 is the newest.
    pub async fn read_revision(
        &self,
        path: &str,
        revision: i64,
        options: &ReadOptions,
    ) -> Result<(Bytes, v1::Revision)> {
        let open = || self.open_revision(path, revision, options);
        let (bytes, download) = self.whole(options, open).await?;
        Ok((bytes, present(download.revision().cloned())?))
    }

    /// Opens a revision of any size as a stream, also of a file that is deleted by now. Revision 0 is the newest.
    pub async fn download_revision(&self, path: &str, revision: i64, options: &ReadOptions) -> Result<Download> {
        Ok(self.open_revision(path, revision, options).await?.resuming_by(Resumption::new(self, path, &options.call)))
    }

    pub(crate) async fn open_revision(&self, path: &str, revision: i64, options: &ReadOptions) -> Result<Download> {
        let request = v1::ReadRevisionRequest {
            volume: self.caller.volume(&options.call),
            path: path.into(),
            revision,
            offset: number(options.offset),
            limit: number(options.limit.unwrap_or_default()),
        };
        self.open(path, options, request, |channel, request| async move {
            Ok(parts(recovery(channel).read_revision(request).await?.into_inner()))
        })
        .await
    }

    /// Repeats the call until the header has come: before that the caller has received nothing.
    pub(crate) async fn open<I, F, R>(&self, path: &str, options: &ReadOptions, request: I, stub: F) -> Result<Download>
    where
        I: Clone,
        F: Fn(Channel, Request<I>) -> R,
        R: Future<Output = Result<Parts, Status>>,
    {
        let cancel = options.call.cancel.as_ref();
        let mut retry = self.caller.retry().within(options.call.deadline);
        loop {
            let mut request = Request::new(request.clone());
            trace_context::inject(request.metadata_mut());
            let start = stub(self.channel(), request);
            let failure = match Download::open(path, self.caller.options.idle_max, cancel, start).await {
                Ok(download) => return Ok(download),
                Err(failure) => failure,
            };
            let resume = retry.next(failure, None)?;
            if unless_cancelled(cancel, sleep_until(resume)).await.is_none() {
                return Err(cancelled(None, Outcome::Unknown));
            }
        }
    }

    async fn whole<F, R>(&self, options: &ReadOptions, open: F) -> Result<(Bytes, Download)>
    where
        F: Fn() -> R,
        R: Future<Output = Result<Download>>,
    {
        let bytes_max = options.bytes_max.unwrap_or(WHOLE_BYTES_MAX);
        let cancel = options.call.cancel.as_ref();
        let mut retry = self.caller.retry().within(options.call.deadline);
        loop {
            let mut download = open().await?;
            let failure: Error = match download.bytes(bytes_max).await {
                Ok(bytes) => return Ok((bytes, download)),
                Err(failure) => failure,
            };
            let resume = retry.next(failure, None)?;
            if unless_cancelled(cancel, sleep_until(resume)).await.is_none() {
                return Err(cancelled(None, Outcome::Unknown));
            }
        }
    }
}

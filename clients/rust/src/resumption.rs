use std::future::Future;
use std::pin::Pin;

use tokio::time::sleep_until;
use tonic::Code;

use crate::error::{Error, ServiceError};
use crate::options::{CallOptions, ReadOptions};
use crate::retry::Retry;
use crate::upload::OFFSET_UNKNOWN;
use crate::{Client, Download, Result, v1};

/// A download that is being opened.
pub(crate) type Opening = Pin<Box<dyn Future<Output = Result<Download>> + Send>>;

/// What a download needs to go on after its stream broke.
pub(crate) struct Resumption {
    client: Client,
    path: String,
    call: CallOptions,
    pub(crate) retry: Retry,
}

impl Resumption {
    pub(crate) fn new(client: &Client, path: &str, call: &CallOptions) -> Self {
        Resumption { client: client.clone(), path: path.into(), call: call.clone(), retry: client.caller.retry() }
    }

    /// Opens the `missing_bytes` from `at` on, after a pause. Fails when the failure allows no other attempt.
    pub(crate) fn after(
        &mut self,
        failure: Error,
        header: &v1::ContentHeader,
        at: u64,
        missing_bytes: u64,
    ) -> Result<Opening> {
        let resume = self.retry.next(failure, None)?;
        // A limit of zero would mean all the rest, so an offset behind every file asks for the trailer alone.
        let offset = if missing_bytes == 0 { OFFSET_UNKNOWN } else { at };
        let range = ReadOptions { call: self.call.clone(), offset, limit: Some(missing_bytes), bytes_max: None };
        let (client, path, header) = (self.client.clone(), self.path.clone(), header.clone());
        Ok(Box::pin(async move {
            sleep_until(resume).await;
            open_rest(&client, &path, header, &range).await
        }))
    }
}

/// The live file comes first, because the server reads a revision from its first byte.
async fn open_rest(client: &Client, path: &str, header: v1::ContentHeader, range: &ReadOptions) -> Result<Download> {
    let mut revision = header.revision.map_or(0, |it| it.revision);
    if let Some(file) = header.file {
        match client.open_file(path, range).await {
            Ok(live) if live.file().is_some_and(|it| it.etag == file.etag) => return Ok(live),
            Err(error) if error.service().is_none_or(|it| it.code != Code::NotFound) => return Err(error),
            _ => revision = file.revision,
        }
    }
    if revision != 0 {
        return client.open_revision(path, revision, range).await;
    }
    let message = format!("{path} was changed by another program while the connection was broken. Read it again.");
    let mut error = ServiceError::new(Code::Aborted, message);
    error.metadata.insert("path".into(), path.into());
    Err(error.into())
}

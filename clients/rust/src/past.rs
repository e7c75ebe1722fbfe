//! Reading the past.

use futures_util::TryStreamExt;
use tonic::Code;

use crate::change::{number, present};
use crate::client::PAGE_SIZE;
use crate::connection::history;
use crate::error::ServiceError;
use crate::follow::{Followed, follow};
use crate::options::{CallOptions, ListOptions, ReadOptions};
use crate::pages::pages;
use crate::part::parts;
use crate::resumption::Resumption;
use crate::{BoxStream, Client, Download, Point, Result, v1};

/// Reads files and trees as they were; [`Client::history`]. The path "" is the whole volume. A request that names no
/// volume gets that of the call or of the client.
#[derive(Clone)]
pub struct History {
    client: Client,
}

/// An item of [`History::list_with_notes`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ListedPast {
    /// An entry as it was.
    File(Box<v1::FileInfo>),
    /// A path of which history cannot tell what it held. The listing may lack it.
    Unknown(v1::PathNote),
    /// A doubt about an entry.
    Note(v1::PathNote),
}

/// An item of [`History::operations_with_warnings`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Logged {
    /// An operation.
    Operation(Box<v1::LoggedOperation>),
    /// Damage to the store may have hidden operations.
    Warning(String),
}

impl Client {
    /// Files and trees as they were, what is gone, and what changed.
    pub fn history(&self) -> History {
        History { client: self.clone() }
    }
}

impl History {
    /// Describes what a path held. Fails with `PATH_NOT_FOUND` for nothing, and with `BACKUP_VERSION` when history does
    /// not know.
    pub async fn stat(&self, path: &str, point: Point, options: &CallOptions) -> Result<v1::StatPastResponse> {
        let volume = self.client.caller.volume(options);
        let request = v1::StatPastRequest { volume, path: path.into(), point: Some(point.into()) };
        let stub = |channel, request| async move { history(channel).stat_past(request).await };
        self.client.call(request, options, stub).await
    }

    /// Yields the entries that a directory had, sorted, over all pages. Fails at a path of which history cannot tell
    /// what it held; [`list_with_notes`](Self::list_with_notes) yields such paths instead.
    pub fn list(&self, path: &str, point: Point, options: ListOptions) -> BoxStream<v1::FileInfo> {
        let files = |entry| async move {
            match entry {
                ListedPast::File(file) => Ok(Some(*file)),
                ListedPast::Note(_) => Ok(None),
                ListedPast::Unknown(v1::PathNote { path, note }) => {
                    let message = format!(
                        "The listing would be incomplete. {path}: {note} Use list_with_notes to list the rest."
                    );
                    let mut error = ServiceError::new(Code::NotFound, message);
                    error.metadata.insert("path".into(), path);
                    Err(error.into())
                }
            }
        };
        Box::pin(self.list_with_notes(path, point, options).try_filter_map(files))
    }

    /// Like [`list`](Self::list), but also yields unknown paths and doubts.
    pub fn list_with_notes(&self, path: &str, point: Point, options: ListOptions) -> BoxStream<ListedPast> {
        let (client, path, point) = (self.client.clone(), path.to_string(), v1::Point::from(point));
        pages(move |page_token| {
            let request = v1::ListPastRequest {
                volume: client.caller.volume(&options.call),
                path: path.clone(),
                point: Some(point.clone()),
                recursive: options.recursive,
                page_size: options.page_size.unwrap_or(PAGE_SIZE),
                page_token,
            };
            let (client, call) = (client.clone(), options.call.clone());
            async move {
                let stub = |channel, request| async move { history(channel).list_past(request).await };
                let page = client.call(request, &call, stub).await?;
                let mut entries: Vec<_> = page.unknown.into_iter().map(ListedPast::Unknown).collect();
                entries.extend(page.notes.into_iter().map(ListedPast::Note));
                entries.extend(page.files.into_iter().map(Box::new).map(ListedPast::File));
                Ok((entries, page.next_page_token))
            }
        })
    }

    /// Opens the content that a file had. It is complete only once it has ended without an error.
    pub async fn download(&self, path: &str, point: Point, options: &ReadOptions) -> Result<Download> {
        let request = v1::ReadPastRequest {
            volume: self.client.caller.volume(&options.call),
            path: path.into(),
            point: Some(point.into()),
            offset: number(options.offset),
            limit: number(options.limit.unwrap_or_default()),
        };
        let stub = |channel, request| async move { Ok(parts(history(channel).read_past(request).await?.into_inner())) };
        let download = self.client.open(path, options, request, stub).await?;
        Ok(download.resuming_by(Resumption::new(&self.client, path, &options.call)))
    }

    /// Yields the paths that have a history and are gone, sorted, over all pages.
    pub fn deleted(&self, path: &str, options: ListOptions) -> BoxStream<v1::DeletedEntry> {
        let (client, path) = (self.client.clone(), path.to_string());
        pages(move |page_token| {
            let request = v1::ListDeletedRequest {
                volume: client.caller.volume(&options.call),
                path: path.clone(),
                recursive: options.recursive,
                page_size: options.page_size.unwrap_or(PAGE_SIZE),
                page_token,
                ..Default::default()
            };
            let (client, call) = (client.clone(), options.call.clone());
            async move {
                let stub = |channel, request| async move { history(channel).list_deleted(request).await };
                let page = client.call(request, &call, stub).await?;
                Ok((page.entries, page.next_page_token))
            }
        })
    }

    /// Yields the operations on a tree, newest first, over all pages. Fails with `DATA_LOSS` when damage may have
    /// hidden operations; [`operations_with_warnings`](Self::operations_with_warnings) yields a warning instead.
    pub fn operations(
        &self,
        request: v1::ListOperationsRequest,
        options: &CallOptions,
    ) -> BoxStream<v1::LoggedOperation> {
        let operations = |entry| async move {
            match entry {
                Logged::Operation(operation) => Ok(*operation),
                Logged::Warning(warning) => Err(ServiceError::new(Code::DataLoss, warning).into()),
            }
        };
        Box::pin(self.operations_with_warnings(request, options).and_then(operations))
    }

    /// Like [`operations`](Self::operations), but also yields warnings.
    pub fn operations_with_warnings(
        &self,
        mut request: v1::ListOperationsRequest,
        options: &CallOptions,
    ) -> BoxStream<Logged> {
        self.client.fill_volume(&mut request.volume, options);
        let (client, options) = (self.client.clone(), options.clone());
        pages(move |page_token| {
            let (client, options) = (client.clone(), options.clone());
            let request = v1::ListOperationsRequest { page_token, ..request.clone() };
            async move {
                let stub = |channel, request| async move { history(channel).list_operations(request).await };
                let page = client.call(request, &options, stub).await?;
                let warning = Some(page.warning).filter(|it| !it.is_empty()).map(Logged::Warning);
                let operations = page.operations.into_iter().map(Box::new).map(Logged::Operation);
                Ok((warning.into_iter().chain(operations).collect(), page.next_page_token))
            }
        })
    }

    /// Yields the differences of a tree between two points. It has no deadline. After a broken connection it fails;
    /// call it again.
    pub fn diff(&self, mut request: v1::DiffTreeRequest, options: &CallOptions) -> BoxStream<v1::DiffTreeResponse> {
        self.client.fill_volume(&mut request.volume, options);
        let stub = |channel, request| async move { history(channel).diff_tree(request).await };
        follow(&self.client.caller, options.cancel.clone(), Followed::once(request), stub)
    }

    /// What live files and history take at and below a path. The first row is the path itself. It has no deadline.
    pub async fn usage(&self, mut request: v1::GetUsageRequest, options: &CallOptions) -> Result<v1::GetUsageResponse> {
        self.client.fill_volume(&mut request.volume, options);
        let stub = |channel, request| async move { history(channel).get_usage(request).await };
        let mut answers = follow(&self.client.caller, options.cancel.clone(), Followed::once(request), stub);
        let (mut usages, mut last) = (Vec::new(), None);
        while let Some(mut answer) = answers.try_next().await? {
            usages.append(&mut answer.usages);
            last = Some(answer);
        }
        Ok(v1::GetUsageResponse { usages, ..present(last)? })
    }
}

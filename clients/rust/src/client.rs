use std::future::Future;
use std::sync::Arc;

use crate::channel::Channel;
use bytes::Bytes;
use futures_util::TryStreamExt;
use tonic::{Request, Response, Status};

use crate::call::Caller;
use crate::carried::Carried;
use crate::change::{
    DATA_BYTES_MAX, attributes, check_guard, check_guards, check_size, condition, edits, edits_bytes, number, present,
    result, timestamp,
};
use crate::connection::{connect, files, recovery};
use crate::digest::sha256;
use crate::follow::{Followed, follow};
use crate::options::{
    AppendOptions, Attributes, CallOptions, ChangeOptions, ClientOptions, CopyOptions, Edit, ListOptions,
    MakeDirectoryOptions, MoveOptions, PatchOptions, RemoveOptions, UploadOptions, WatchOptions, WriteExtras,
    WriteOptions,
};
use crate::pages::pages;
use crate::update_queue::UpdateQueues;
use crate::upload::upload;
use crate::{Access, BoxStream, Locks, Result, Source, Transaction, v1};

pub(crate) const PAGE_SIZE: i32 = 1_000;

/// A client of the Safefile service. It holds one connection, made at the first call, which any number of calls may
/// share. Clones use the same connection.
#[derive(Clone)]
pub struct Client {
    pub(crate) caller: Caller,
    pub(crate) updates: UpdateQueues,
    /// The layers around the channel, the innermost first.
    pub(crate) layers: Vec<Arc<dyn Fn(Channel) -> Channel + Send + Sync>>,
}

/// An entry of a directory.
#[derive(Clone, Debug)]
// Nearly every entry is a file, and a box would break the programs that match on it.
#[allow(clippy::large_enum_variant)]
pub enum Listed {
    /// A file or directory with its path.
    File(v1::FileInfo),
    /// An entry whose name the service does not take as a path. The RPC `AdoptFile` gives it another name.
    LeftOut(v1::LeftOutEntry),
}

/// What an append did.
#[derive(Clone, Debug)]
pub struct Appended {
    /// The result, as of every change.
    pub result: v1::MutationResult,
    /// The position in the file at which the added bytes begin.
    pub offset: u64,
}

/// What a move did.
#[derive(Clone, Debug)]
pub struct Moved {
    /// The change at the target. Its `backup_revision` is a revision of the target.
    pub result: v1::MutationResult,
    /// The revision that records the end of the source. None for `validate_only`.
    pub source_revision: Option<v1::Revision>,
}

/// What a transaction did.
#[derive(Clone, Debug)]
pub struct Transacted {
    /// The whole transaction, with its one operation id. `file`, `revision` and `backup_revision` are in the items.
    pub result: v1::MutationResult,
    /// One item for each step, in their order.
    pub items: Vec<v1::TransactionItem>,
}

impl Client {
    /// Makes a client of the service at this address, `host:port`. It connects at the first call. Needs a tokio
    /// runtime.
    pub fn new(address: impl Into<String>) -> Result<Self> {
        Client::with_options(ClientOptions { addresses: vec![address.into()], ..Default::default() })
    }

    /// Makes a client with several addresses, or with other limits. Needs a tokio runtime.
    pub fn with_options(options: ClientOptions) -> Result<Self> {
        Client::with_access(options, Access::default())
    }

    /// Makes a client that speaks TLS or sends a token. Needs a tokio runtime.
    pub fn with_access(options: ClientOptions, access: Access) -> Result<Self> {
        let channel = connect(options.addresses.clone(), access)?;
        let caller = Caller { channel, options: Arc::new(options), own_locks: Default::default() };
        Ok(Client { caller, updates: Default::default(), layers: Vec::new() })
    }

    /// Ends all calls, streams and lock renewals of this client and its clones. They fail with `CANCELLED`, so wait for
    /// changes first. Held locks are lost, and expire; [`lead`](Self::lead) releases its own once its work has ended.
    /// A client also closes when it and all that it returned are dropped.
    pub fn close(&self) {
        self.caller.channel.failover.close();
    }

    /// The connection for the generated stubs of [`v1`]. Their calls are not repeated, and fail with a
    /// [`tonic::Status`], which [`ServiceError::from_status`](crate::ServiceError::from_status) converts.
    pub fn channel(&self) -> Channel {
        self.caller.channel.clone()
    }

    /// Makes any other unary call by its generated stub. The call is repeated while the service is `UNAVAILABLE`, so a
    /// request that changes something must carry a request id.
    ///
    /// ```ignore
    /// client.call(GetReportRequest::default(), &CallOptions::default(), |channel, request| async move {
    ///     AdminServiceClient::new(channel).get_report(request).await
    /// });
    /// ```
    pub async fn call<I, O, F, R>(&self, request: I, options: &CallOptions, stub: F) -> Result<O>
    where
        I: Clone,
        F: Fn(Channel, Request<I>) -> R,
        R: Future<Output = Result<Response<O>, Status>>,
    {
        self.caller.unary(self.caller.reading(options), request, stub).await
    }

    /// Client locks, which last over several calls.
    pub fn locks(&self) -> Locks {
        Locks { caller: self.caller.clone() }
    }

    /// Describes the file or directory at a path; "" is the root.
    pub async fn stat(&self, path: &str, options: &CallOptions) -> Result<v1::FileInfo> {
        let volume = self.caller.volume(options);
        let request = v1::StatFileRequest { volume, path: path.into(), ..Default::default() };
        let stub = |channel, request| async move { files(channel).stat_file(request).await };
        present(self.call(request, options, stub).await?.file)
    }

    /// Yields the entries of a directory, sorted, over all pages. Entries whose names the service does not take are
    /// left out; [`list_with_left_out`](Self::list_with_left_out) yields them, too.
    pub fn list(&self, path: &str, options: ListOptions) -> BoxStream<v1::FileInfo> {
        let files = |entry| async move {
            match entry {
                Listed::File(file) => Ok(Some(file)),
                Listed::LeftOut(_) => Ok(None),
            }
        };
        Box::pin(self.list_with_left_out(path, options).try_filter_map(files))
    }

    /// Like [`list`](Self::list), but also yields entries whose names the service does not take.
    pub fn list_with_left_out(&self, path: &str, options: ListOptions) -> BoxStream<Listed> {
        let (client, path) = (self.clone(), path.to_string());
        pages(move |page_token| {
            let (client, path, options) = (client.clone(), path.clone(), options.clone());
            async move {
                let request = v1::ListFilesRequest {
                    volume: client.caller.volume(&options.call),
                    path,
                    recursive: options.recursive,
                    page_size: options.page_size.unwrap_or(PAGE_SIZE),
                    page_token,
                    ..Default::default()
                };
                let stub = |channel, request| async move { files(channel).list_files(request).await };
                let page = client.call(request, &options.call, stub).await?;
                let left_out = page.left_out.into_iter().map(Listed::LeftOut);
                Ok((left_out.chain(page.files.into_iter().map(Listed::File)).collect(), page.next_page_token))
            }
        })
    }

    /// Creates or replaces a file. More than 1 MiB is sent as an upload.
    pub async fn write(&self, path: &str, data: impl Into<Bytes>, options: WriteOptions) -> Result<v1::MutationResult> {
        self.write_with(path, data, options, WriteExtras::default()).await
    }

    /// Like [`write`](Self::write), with more options.
    pub async fn write_with(
        &self,
        path: &str,
        data: impl Into<Bytes>,
        options: WriteOptions,
        extras: WriteExtras,
    ) -> Result<v1::MutationResult> {
        let data = data.into();
        let WriteOptions { change, mode } = options;
        if data.len() > DATA_BYTES_MAX {
            let options = UploadOptions { change, mode, ..Default::default() };
            return self.upload_with(path, data, options, extras).await;
        }
        let carried = Carried::new(self, &change, &[path]);
        let sha256 = sha256(&data);
        let Carried { volume, options, sent } = carried;
        let (path, update_time) = (path.into(), extras.modified_time.map(timestamp));
        let request = v1::WriteFileRequest { volume, path, options, data, mode, sha256, update_time };
        let stub = |channel, request| async move { files(channel).write_file(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }

    /// Creates or replaces a file of any size. The source is read no faster than the server takes its bytes. When the
    /// connection breaks, the upload resumes at any replica.
    pub async fn upload(
        &self,
        path: &str,
        source: impl Into<Source>,
        options: UploadOptions,
    ) -> Result<v1::MutationResult> {
        self.upload_with(path, source, options, WriteExtras::default()).await
    }

    /// Like [`upload`](Self::upload), with more options.
    pub async fn upload_with(
        &self,
        path: &str,
        source: impl Into<Source>,
        options: UploadOptions,
        extras: WriteExtras,
    ) -> Result<v1::MutationResult> {
        check_guards(&options.change)?;
        let mut source = source.into();
        let copied = if options.mode.is_none() { source.mode().await } else { None };
        let size_bytes = options.size_bytes.or(source.bytes().map(|bytes| bytes.len() as u64));
        let digest = options.sha256.clone().or_else(|| source.bytes().map(|bytes| sha256(bytes)));
        let Carried { volume, options: carried, sent } = Carried::new(self, &options.change, &[path]);
        let header = v1::UploadHeader {
            volume,
            path: path.into(),
            options: carried.map(|carried| v1::MutationOptions { keep_rights: copied.is_some(), ..carried }),
            mode: options.mode.or(copied),
            update_time: extras.modified_time.map(timestamp),
            size_bytes: size_bytes.map(number),
            sha256: digest.unwrap_or_default(),
            explicit_end: true,
            ..Default::default()
        };
        upload(&self.caller, source, &options, header).await.map_err(|error| sent.obstacle.explain(error))
    }

    /// Adds 1 byte to 1 MiB at the end of a file, which is created if missing. Readers see all added bytes or none.
    pub async fn append(&self, path: &str, data: impl Into<Bytes>, options: AppendOptions) -> Result<Appended> {
        self.add_bytes(path, data.into(), options, false).await
    }

    /// As [`append`](Self::append), but writes only the new bytes, into the existing file, as a log needs. A program
    /// that reads the volume directly may see their beginning before their end. `result.in_place` is false if the file
    /// had to be replaced all the same.
    pub async fn append_in_place(
        &self,
        path: &str,
        data: impl Into<Bytes>,
        options: AppendOptions,
    ) -> Result<Appended> {
        self.add_bytes(path, data.into(), options, true).await
    }

    async fn add_bytes(&self, path: &str, data: Bytes, options: AppendOptions, in_place: bool) -> Result<Appended> {
        let AppendOptions { change, mode } = options;
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        check_size(data.len(), "data", &sent.id)?;
        let sha256 = sha256(&data);
        let request = v1::AppendFileRequest { volume, path: path.into(), options, data, mode, sha256, in_place };
        let stub = |channel, request| async move { files(channel).append_file(request).await };
        let answer = self.change(&change, &sent, request, stub).await?;
        let offset = u64::try_from(answer.offset).unwrap_or_default();
        Ok(Appended { result: result(answer.result, &sent.id)?, offset })
    }

    /// Replaces parts of a file that exists. Readers see all edits or none. Give 1 to 1,000 edits, by rising offset,
    /// without overlap, and with at most 1 MiB of data together.
    pub async fn patch(&self, path: &str, parts: &[Edit], options: PatchOptions) -> Result<v1::MutationResult> {
        let PatchOptions { change, sha256 } = options;
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        check_size(edits_bytes(parts), "edits", &sent.id)?;
        let sha256 = sha256.unwrap_or_default();
        let request = v1::PatchFileRequest { volume, path: path.into(), options, edits: edits(parts), sha256 };
        let stub = |channel, request| async move { files(channel).patch_file(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }

    /// Changes mode, modification time or extended attributes of a file, as one revision.
    pub async fn set_attributes(
        &self,
        path: &str,
        changed: Attributes,
        change: ChangeOptions,
    ) -> Result<v1::MutationResult> {
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        let attributes = attributes(changed);
        let request = v1::SetAttributesRequest {
            volume,
            path: path.into(),
            options,
            mode: attributes.mode,
            update_time: attributes.update_time,
            set_xattrs: attributes.set_xattrs,
            remove_xattrs: attributes.remove_xattrs,
        };
        let stub = |channel, request| async move { files(channel).set_attributes(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }

    /// Moves a file or directory atomically, and makes missing parents of the target. A directory may hold at most
    /// 125,000 entries, and nothing may be at its target.
    pub async fn move_file(&self, source: &str, target: &str, options: MoveOptions) -> Result<Moved> {
        let MoveOptions { mut change, target: at_target } = options;
        self.caller.allow_for_tree(&mut change.call);
        check_guard("etag", at_target.condition.etag.as_ref())?;
        let Carried { volume, options, sent } = Carried::new(self, &change, &[source, target]);
        let request = v1::MoveFileRequest {
            volume,
            path: source.into(),
            options,
            target_path: target.into(),
            overwrite: at_target.overwrite,
            target_precondition: condition(&at_target.condition),
        };
        let stub = |channel, request| async move { files(channel).move_file(request).await };
        let answer = self.change(&change, &sent, request, stub).await?;
        Ok(Moved { result: result(answer.result, &sent.id)?, source_revision: answer.source_revision })
    }

    /// Copies a file, or one of its revisions, and makes missing parents of the target.
    pub async fn copy(&self, source: &str, target: &str, options: CopyOptions) -> Result<v1::MutationResult> {
        let CopyOptions { change, target: at_target, revision } = options;
        check_guard("etag", at_target.condition.etag.as_ref())?;
        let Carried { volume, options, sent } = Carried::new(self, &change, &[source, target]);
        let request = v1::CopyFileRequest {
            volume,
            path: source.into(),
            options,
            target_path: target.into(),
            overwrite: at_target.overwrite,
            target_precondition: condition(&at_target.condition),
            revision,
        };
        let stub = |channel, request| async move { files(channel).copy_file(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }

    /// Makes a directory and its missing parents.
    pub async fn make_directory(&self, path: &str, options: MakeDirectoryOptions) -> Result<v1::MutationResult> {
        let MakeDirectoryOptions { change, mode, allow_existing } = options;
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        let request =
            v1::MakeDirectoryRequest { volume, path: path.into(), options, mode, allow_existing, ..Default::default() };
        let stub = |channel, request| async move { files(channel).make_directory(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }

    /// Deletes a file. Its content stays readable as revision `backup_revision`.
    pub async fn remove(&self, path: &str, options: RemoveOptions) -> Result<v1::MutationResult> {
        let RemoveOptions { mut change, recursive } = options;
        if recursive {
            self.caller.allow_for_tree(&mut change.call);
        }
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        let request = v1::DeleteFileRequest { volume, path: path.into(), options, recursive };
        let stub = |channel, request| async move { files(channel).delete_file(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }

    /// Makes up to 1,000 changes on many paths: all are committed or none is, even after a crash. Conditions belong to
    /// the steps; leave those of `change` unset.
    pub async fn transaction(&self, steps: Transaction, change: ChangeOptions) -> Result<Transacted> {
        let Carried { volume, options, sent } = Carried::new(self, &change, &steps.paths());
        steps.check_guards()?;
        check_size(steps.data_bytes(), "operations", &sent.id)?;
        let request = v1::ExecuteTransactionRequest { volume, options, operations: steps.operations };
        let stub = |channel, request| async move { files(channel).execute_transaction(request).await };
        let answer = self.change(&change, &sent, request, stub).await?;
        Ok(Transacted { result: result(answer.result, &sent.id)?, items: answer.items })
    }

    /// Yields the changes of a file or tree as they are committed, in order for each path. The first message comes at
    /// once: every change committed after it is reported. After a broken connection the watch resumes by itself.
    /// [`changes`](Self::changes) yields the changes alone.
    pub fn watch(&self, path: &str, options: WatchOptions) -> BoxStream<v1::WatchFilesResponse> {
        self.watch_files(path, options, false)
    }

    pub(crate) fn watch_files(
        &self,
        path: &str,
        options: WatchOptions,
        follow_releases: bool,
    ) -> BoxStream<v1::WatchFilesResponse> {
        let WatchOptions { volume, cancel, recursive, resume_token } = options;
        let volume = self.caller.volume(&CallOptions { volume, ..Default::default() });
        let path = path.to_string();
        let request = move |resume_token| v1::WatchFilesRequest {
            volume: volume.clone(),
            path: path.clone(),
            recursive,
            resume_token,
            follow_releases,
        };
        let followed = Followed {
            request: Box::new(request),
            position_of: |it: &v1::WatchFilesResponse| Some(&it.resume_token),
            from: resume_token,
            idle_max: Some(self.caller.options.idle_max),
        };
        let stub = |channel, request| async move { files(channel).watch_files(request).await };
        follow(&self.caller, cancel, followed, stub)
    }

    /// Makes the content of an earlier revision the live file, as a new revision.
    pub async fn rollback(&self, path: &str, revision: i64, change: ChangeOptions) -> Result<v1::MutationResult> {
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        let request = v1::RollbackFileRequest { volume, path: path.into(), options, revision, ..Default::default() };
        let stub = |channel, request| async move { recovery(channel).rollback_file(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }
}

//! Several files, read as one state.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status};
use unicode_normalization::is_nfc;

use crate::call::CallContext;
use crate::connection::files;
use crate::own_locks::is_within;
use crate::transport_error::read_failed;
use crate::trouble::{Trouble, TroubleHandler};
use crate::{CallOptions, Channel, Client, Error, Result, ServiceError, v1};

/// Files as they were at one moment: with all of a transaction or deploy, or with none of it.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct State {
    /// The entries by their whole paths. Named paths are spelled as they were given.
    pub files: BTreeMap<String, StateFile>,
    /// The named paths that hold nothing.
    pub missing: Vec<String>,
    /// A watch from this token misses no change after the state.
    pub resume_token: String,
    /// What was read: named paths, or else `tree`.
    is_named: bool,
    tree: String,
}

impl State {
    /// A content as text; None for a missing file. A link, a directory, and a path that the read did not cover are
    /// `PATH_INVALID`. Bytes that are not UTF-8 are `INVALID_ARGUMENT` without a reason.
    pub fn text(&self, path: &str) -> Result<Option<&str>> {
        let Some(StateFile { info, content }) = self.files.get(path) else {
            return self.check_missing(path).map(|()| None);
        };
        if info.r#type() != v1::FileType::File || info.size_bytes != content.len() as i64 {
            return Err(no_content(path, info));
        }
        let not_text = |_| ServiceError::new(Code::InvalidArgument, format!("{path} is not UTF-8. Use its content."));
        Ok(Some(str::from_utf8(content).map_err(not_text)?))
    }

    /// The empty state from which the first read of a tree begins.
    pub(crate) fn of_tree(tree: &str) -> Self {
        State { tree: tree.into(), ..Default::default() }
    }

    pub(crate) fn request_after(&self) -> v1::ReadFilesRequest {
        let (tree, changed_since) = (Some(self.tree.clone()), self.resume_token.clone());
        v1::ReadFilesRequest { tree, changed_since, ..Default::default() }
    }

    /// Fails unless the read has shown that nothing is at this path.
    fn check_missing(&self, path: &str) -> Result<()> {
        if self.missing.iter().any(|it| it == path) {
            return Ok(());
        }
        if let Some(problem) = spelling_problem(path) {
            return Err(invalid(path, problem));
        }
        if self.is_named {
            return Err(invalid(path, "is not among the paths that were read. Name it in the read"));
        }
        if !is_within(path, &self.tree) {
            let advice = "Give the whole path from the volume's root";
            return Err(invalid(path, &format!("is outside the tree {} that was read. {advice}", self.tree)));
        }
        let mut above = path.match_indices('/').filter_map(|(end, _)| self.files.get_key_value(&path[..end]));
        match above.find(|(_, it)| it.info.r#type() == v1::FileType::Symlink) {
            Some((path, link)) => Err(no_content(path, &link.info)),
            None => Ok(()),
        }
    }
}

/// Says why the service would never spell a path so.
fn spelling_problem(path: &str) -> Option<&'static str> {
    if path.starts_with('/') {
        Some("is absolute; give it relative to the volume's root")
    } else if path.split('/').any(|part| matches!(part, "" | "." | "..")) {
        Some("has a component that is empty, . or ..; leave that out")
    } else if path.contains(char::is_control) {
        Some("has a control character")
    } else {
        (!is_nfc(path)).then_some("is not in Unicode normal form NFC")
    }
}

/// The error for an entry that must not pass for an empty file or tree.
pub(crate) fn no_content(path: &str, info: &v1::FileInfo) -> Error {
    let problem = match info.r#type() {
        v1::FileType::File => "was read without its content. Read the state with contents",
        v1::FileType::Directory => "is a directory, and has no text. Name a file in it",
        v1::FileType::Symlink => &format!(
            "is a symbolic link to {}, which the service does not resolve. Use the path of its target",
            String::from_utf8_lossy(&info.link_target)
        ),
        _ => "is a special file, and has no text",
    };
    invalid(path, problem)
}

fn invalid(path: &str, problem: &str) -> Error {
    let mut error = ServiceError::new(Code::InvalidArgument, format!("{path} {problem}."));
    error.reason = Some("PATH_INVALID".into());
    error.metadata.insert("path".into(), path.into());
    error.into()
}

/// An entry of a [`State`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct StateFile {
    /// What the path holds.
    pub info: v1::FileInfo,
    /// The bytes of a regular file. Empty for other types, and [`without_contents`](StateOptions::without_contents).
    pub content: Bytes,
}

/// Options of [`Client::read_files`], [`Client::read_tree`] and [`Client::follow`]. Make them by `default`, or from
/// [`CallOptions`]. A deadline in those is for one read.
#[derive(Clone, Debug, Default)]
pub struct StateOptions {
    pub(crate) call: CallOptions,
    without_contents: bool,
    pub(crate) on_trouble: Option<TroubleHandler>,
}

impl StateOptions {
    /// [`Client::follow`] calls this when trouble begins or its reason changes, and with `None` when it is over.
    /// Default: trouble that lasts for 10 s goes to the crate `log`.
    pub fn on_trouble(self, handler: impl Fn(Option<Trouble>) + Send + Sync + 'static) -> Self {
        Self { on_trouble: Some(TroubleHandler(Arc::new(handler))), ..self }
    }

    /// Describes the entries, and reads no bytes.
    pub fn without_contents(self, without_contents: bool) -> Self {
        StateOptions { without_contents, ..self }
    }
}

impl From<CallOptions> for StateOptions {
    fn from(call: CallOptions) -> Self {
        StateOptions { call, ..Default::default() }
    }
}

impl Client {
    /// Reads up to 10,000 paths with 64 MiB as one state. A missing path is no error.
    pub async fn read_files<P: Into<String>>(
        &self,
        paths: impl IntoIterator<Item = P>,
        options: &StateOptions,
    ) -> Result<State> {
        let request = v1::ReadFilesRequest { paths: paths.into_iter().map(Into::into).collect(), ..Default::default() };
        let mut state = State { is_named: true, ..Default::default() };
        self.read_parts(request, options).await?.apply_to(&mut state)?;
        Ok(state)
    }

    /// Reads all that lies below a directory as one state, with the same limits. A missing tree has no entries.
    pub async fn read_tree(&self, tree: &str, options: &StateOptions) -> Result<State> {
        self.read_tree_after(State::of_tree(tree), options).await
    }

    /// Transfers only what has changed since `state`, if the service knows that.
    pub(crate) async fn read_tree_after(&self, mut state: State, options: &StateOptions) -> Result<State> {
        self.read_parts(state.request_after(), options).await?.apply_to(&mut state)?;
        Ok(state)
    }

    pub(crate) fn state_request(&self, request: v1::ReadFilesRequest, options: &StateOptions) -> v1::ReadFilesRequest {
        let volume = self.caller.volume(&options.call);
        v1::ReadFilesRequest { volume, without_contents: options.without_contents, ..request }
    }

    async fn read_parts(&self, request: v1::ReadFilesRequest, options: &StateOptions) -> Result<StateParts> {
        // Like any stream of content, it has no deadline by default.
        let context = CallContext {
            deadline: options.call.deadline.unwrap_or(Duration::MAX),
            ..self.caller.reading(&options.call)
        };
        let stub = |channel, request| receive(channel, request, self.caller.options.idle_max);
        self.caller.unary(context, self.state_request(request, options), stub).await
    }
}

async fn receive(
    channel: Channel,
    request: Request<v1::ReadFilesRequest>,
    idle_max: Duration,
) -> Result<Response<StateParts>, Status> {
    let mut parts = StateParts::new(request.get_ref());
    let idle =
        |_| Status::deadline_exceeded(format!("The server sent nothing for {idle_max:?}. Read the files again."));
    let mut stream = timeout(idle_max, files(channel).read_files(request)).await.map_err(idle)??.into_inner();
    while let Some(message) = timeout(idle_max, stream.message()).await.map_err(idle)?? {
        parts.add(message)?;
    }
    Ok(Response::new(parts))
}

/// Collects and checks the messages of one state.
pub(crate) struct StateParts {
    asked: v1::ReadFilesRequest,
    entries: Vec<(String, Option<v1::FileInfo>, Vec<u8>)>,
    trailer: Option<v1::StateTrailer>,
}

impl StateParts {
    pub(crate) fn new(asked: &v1::ReadFilesRequest) -> Self {
        StateParts { asked: asked.clone(), entries: Vec::new(), trailer: None }
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.trailer.is_some()
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.is_whole() || !self.entries.is_empty()
    }

    pub(crate) fn add(&mut self, message: v1::ReadFilesResponse) -> Result<(), Status> {
        if self.is_whole() {
            return Err(broken("went on after its end"));
        }
        self.trailer = message.trailer;
        for entry in message.entries {
            if crc32c::crc32c(&entry.data) != entry.crc32c {
                return Err(broken("was damaged on the way"));
            }
            if !entry.continued {
                self.entries.push((entry.path, entry.file, Vec::new()));
            }
            // A copy, so that a small file does not keep a whole message in memory.
            self.entries.last_mut().ok_or_else(|| broken("began within a file"))?.2.extend_from_slice(&entry.data);
        }
        Ok(())
    }

    /// Changes the state in `changed_since` into this one. After an error it is left as it was.
    pub(crate) fn apply_to(self, state: &mut State) -> Result<()> {
        let v1::StateTrailer { resume_token, delta } = self.checked_trailer().map_err(read_failed)?;
        state.resume_token = resume_token;
        if !delta {
            state.files.clear();
        }
        let mut spellings = self.asked.paths.into_iter();
        for (path, info, content) in self.entries {
            let path = spellings.next().unwrap_or(path);
            match info {
                Some(info) => drop(state.files.insert(path, StateFile { info, content: content.into() })),
                None if !state.is_named => drop(state.files.remove(&path)),
                None => state.missing.push(path),
            }
        }
        Ok(())
    }

    fn checked_trailer(&self) -> Result<v1::StateTrailer, Status> {
        let StateParts { asked, entries, trailer } = self;
        let trailer = trailer.clone().ok_or_else(|| broken("was cut short"))?;
        if asked.tree.is_none() && entries.len() != asked.paths.len() {
            return Err(broken("did not have one entry for each path"));
        }
        for (path, info, content) in entries {
            let with_content = info.as_ref().filter(|it| it.r#type() == v1::FileType::File && !asked.without_contents);
            if with_content.map_or(0, |it| it.size_bytes) != content.len() as i64 {
                return Err(broken(&format!("came with a wrong number of bytes for {path}")));
            }
        }
        Ok(trailer)
    }
}

fn broken(what: &str) -> Status {
    Status::new(Code::DataLoss, format!("The state {what}. Read the files again."))
}

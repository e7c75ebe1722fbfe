//! Symbolic links.

use std::time::SystemTime;

use bytes::Bytes;

use crate::carried::Carried;
use crate::change::{result, timestamp};
use crate::connection::files;
use crate::options::ChangeOptions;
use crate::{Client, Result, v1};

/// Options of [`Client::link`]. Make them by `default`, or from [`ChangeOptions`].
#[derive(Clone, Debug, Default)]
pub struct LinkOptions {
    change: ChangeOptions,
    overwrite: bool,
    modified_time: Option<SystemTime>,
}

impl LinkOptions {
    /// Also replace a regular file; its content stays as a revision. Without it the call fails with `ALREADY_EXISTS`.
    pub fn overwrite(self, overwrite: bool) -> Self {
        LinkOptions { overwrite, ..self }
    }

    /// The modification time of the link. Default: the time of the change.
    pub fn modified_time(self, time: SystemTime) -> Self {
        LinkOptions { modified_time: Some(time), ..self }
    }
}

impl From<ChangeOptions> for LinkOptions {
    fn from(change: ChangeOptions) -> Self {
        LinkOptions { change, ..Default::default() }
    }
}

impl Client {
    /// Makes a symbolic link at `path`, or replaces one atomically. A relative `target` counts from its directory.
    pub async fn link(&self, path: &str, target: impl Into<Bytes>, options: LinkOptions) -> Result<v1::MutationResult> {
        let LinkOptions { change, overwrite, modified_time } = options;
        let Carried { volume, options, sent } = Carried::new(self, &change, &[path]);
        let request = v1::MakeLinkRequest {
            volume,
            path: path.into(),
            options,
            target: target.into(),
            overwrite,
            update_time: modified_time.map(timestamp),
        };
        let stub = |channel, request| async move { files(channel).make_link(request).await };
        result(self.change(&change, &sent, request, stub).await?.result, &sent.id)
    }
}

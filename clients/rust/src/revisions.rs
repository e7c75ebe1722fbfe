//! Listings of revisions.

use futures_util::TryStreamExt;
use tonic::Code;

use crate::client::PAGE_SIZE;
use crate::connection::recovery;
use crate::error::ServiceError;
use crate::options::ListOptions;
use crate::pages::pages;
use crate::{BoxStream, Client, v1};

/// An item of [`Client::revisions_across_moves_with_gaps`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Traced {
    /// A revision. Its `path` is the name that the file had then.
    Revision(Box<v1::Revision>),
    /// A name was left out, because more than 64 had revisions at the same time.
    NotFollowed,
}

impl Client {
    /// Yields the revisions of a path, newest first, over all pages.
    pub fn revisions(&self, path: &str, options: ListOptions) -> BoxStream<v1::Revision> {
        without_gaps(self.traced(path, options, false))
    }

    /// Like [`revisions`](Self::revisions), with those that the file had under its earlier names. Read `path` in each.
    /// Fails with `UNIMPLEMENTED` when the replica has not followed a move.
    pub fn revisions_across_moves(&self, path: &str, options: ListOptions) -> BoxStream<v1::Revision> {
        without_gaps(self.traced(path, options, true))
    }

    /// Like [`revisions_across_moves`](Self::revisions_across_moves), but reports a move that was not followed.
    pub fn revisions_across_moves_with_gaps(&self, path: &str, options: ListOptions) -> BoxStream<Traced> {
        self.traced(path, options, true)
    }

    fn traced(&self, path: &str, options: ListOptions, follow: bool) -> BoxStream<Traced> {
        let (client, path) = (self.clone(), path.to_string());
        pages(move |page_token| {
            let (client, path, options) = (client.clone(), path.clone(), options.clone());
            async move {
                let request = v1::ListRevisionsRequest {
                    volume: client.caller.volume(&options.call),
                    path,
                    page_size: options.page_size.unwrap_or(PAGE_SIZE),
                    page_token,
                    tree: options.recursive,
                    follow,
                };
                let stub = |channel, request| async move { recovery(channel).list_revisions(request).await };
                let page = client.call(request, &options.call, stub).await?;
                let has_gap = follow && !page.followed && page.revisions.iter().any(is_move_target);
                let revisions = page.revisions.into_iter().map(Box::new).map(Traced::Revision);
                Ok((
                    has_gap.then_some(Traced::NotFollowed).into_iter().chain(revisions).collect(),
                    page.next_page_token,
                ))
            }
        })
    }
}

fn is_move_target(revision: &v1::Revision) -> bool {
    revision.kind() == v1::RevisionKind::Move && !revision.etag.is_empty()
}

fn without_gaps(traced: BoxStream<Traced>) -> BoxStream<v1::Revision> {
    Box::pin(traced.and_then(|entry| async move {
        let message = "The replica did not follow a move. List the old name by itself.";
        match entry {
            Traced::Revision(revision) => Ok(*revision),
            Traced::NotFollowed => Err(ServiceError::new(Code::Unimplemented, message).into()),
        }
    }))
}
